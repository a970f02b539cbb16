# The values of test_chart.py. scripts/check-chart.sh renders them, too.
master:
  serviceAnnotations: {service.beta.kubernetes.io/aws-load-balancer-internal: true}
  sessionAffinity: None
  zoneSpread: required
  podAnnotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: false}
  env: [{name: TEAM, value: masters}]
  volumes: [{name: extra, emptyDir: {}}]
  volumeMounts: [{name: extra, mountPath: /mnt/extra}]
worker:
  cores: 2
  memoryGi: 8
  storage: 3Gi
  podAnnotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: true}
  env: [{name: TEAM, value: workers}]
  passEnv: [TEAM]
