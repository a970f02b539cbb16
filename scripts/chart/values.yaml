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
  # For instance those that keep a load balancer internal.
  serviceAnnotations: {}
  # ClientIP, or None for a load balancer that refuses it. A login to the web UI counts on one master only.
  sessionAffinity: ClientIP
  # How masters are spread over zones: preferred, required or none. With required, none runs on a node without a zone.
  zoneSpread: preferred
  podAnnotations: {}
  # Variables, volumes and mounts, as a pod's spec has them.
  env: []
  volumes: []
  volumeMounts: []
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
  # The ephemeral storage that each pod requests, for shuffles and spills. It is no limit, but a node that is short of disk first
  # evicts the pods that use more than they have requested. "" requests none.
  storage: 10Gi
  # How many workers a drain of nodes may take at once, as a number or a percentage. null makes no disruption budget.
  maxUnavailable: 1
  # How long a pod that is deleted waits for the queries on it.
  drainSeconds: 300
  # Directories of worker.volumes that jobs read and write. Without any, they reach only the warehouse and object stores.
  dataDirs: []
  # For a warehouse in an object store: a Secret whose file `keys` has the settings that open it. Only the engine gets them.
  warehouseKeysSecret: ""
  # For a cloud identity: the pods' service account and labels (in quotes), and the variables that applications get.
  serviceAccountName: ""
  podLabels: {}
  passEnv: []
  podAnnotations: {}
  # Variables, volumes and mounts, as a pod's spec has them. To hand a variable on to applications, also name it in passEnv.
  env: []
  volumes: []
  volumeMounts: []
  extraArgs: []
  nodeSelector: {}
  tolerations: []
