# The image of scripts/Containerfile, in your registry. Required.
image: ""
imagePullSecrets: []
# The user and group of all pods.
user: 185
# An object store's URL, or a directory of worker.volumes that all workers share.
warehouse: ""

master:
  # 1, 3 or 5. Before you lower it: submit masters remove ID
  replicas: 3
  # The Secret with the files of init-security's DIR/master.
  secret: firesteel-master
  # The pods start no master, so that a backup can be restored on their volumes.
  maintenance: false
  storage: 10Gi
  storageClass: ""
  resources:
    requests: {cpu: 250m, memory: 512Mi}
  # Of the one address for submit, notebooks and the web UI.
  serviceType: ClusterIP
  extraArgs: []
  nodeSelector: {}
  tolerations: []

worker:
  # null leaves it to an autoscaler.
  replicas: 2
  # The Secret with the files of init-security's DIR/worker.
  secret: firesteel-worker
  # Of each pod. Applications are offered less memory, because each process may take more than it asks for.
  cores: 4
  memoryGi: 16
  # How long a pod that is deleted waits for the queries on it.
  drainSeconds: 300
  # For a cloud identity: the pods' service account and labels (in quotes), and the variables that applications get.
  serviceAccountName: ""
  podLabels: {}
  passEnv: []
  volumes: []
  volumeMounts: []
  extraArgs: []
  nodeSelector: {}
  tolerations: []
