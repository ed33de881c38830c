# See docs/kubernetes.md. `antfarm cluster init --kubernetes` writes the values marked "init" to values.json.

name: antfarm # init: the cluster's name, and the prefix of all objects
namespace: "" # init: the only namespace in which the certificates are valid
clusterDomain: cluster.local # init
issuedFor: {} # init: the `name` and `clusterDomain` in the certificates
ports: {http: 7101, raft: 7201} # init

image: "" # required: your build of deploy/Dockerfile
imagePullSecrets: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# A Secret with the key `token`, for the health check and drills. The default holds the bootstrap token.
tokenSecret: ""
# Refuse `helm upgrade` unless all queens are healthy.
checkBeforeUpgrade: true
# Refuse `helm upgrade` unless the new images accept the new `config`.
checkConfig: true

service: # for clients
  type: ClusterIP
  annotations: {}

queens:
  replicas: 3 # init
  certificates: 3 # init: the limit of `replicas`
  founders: 3 # init: the first pods bootstrap the cluster, and later ones join it
  config: {} # keys of queen.toml, such as {lease: {ttl: 30s}}
  listenAddress: 0.0.0.0 # "[::]" for IPv6
  antiAffinity: required # "preferred" lets queens share a node
  # Longer than DNS caches a pod's old address, so that everyone has reconnected before the next queen stops.
  readyAfterSeconds: 40
  maintenance: false # run idle pods instead of queens, for a restore or a recovery
  terminationGracePeriodSeconds: 30
  storage: {size: 10Gi, className: ""}
  resources: # without a CPU limit, because throttling causes elections
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  env: []
  volumes: []
  volumeMounts: []
  podAnnotations: {}
  podSpec: {} # further fields, such as nodeSelector, tolerations, priorityClassName or serviceAccountName

foragers:
  replicas: 2
  certificates: 16 # init: the limit of `replicas`
  image: "" # an image with your tools, such as the Dockerfile's target `python`; the default is `image`
  config: {} # keys of forager.toml, such as {slots: 4, tools: {date: {command: [date, +%s]}}}
  secrets: {} # for the `secrets` of nodes, each from a key of a Secret, such as {DB_PASSWORD: {name: db, key: password}}
  updateStrategy: RollingUpdate # all drain and restart at once; with OnDelete, each waits until you delete its pod
  terminationGracePeriodSeconds: 900 # to drain
  storage: {size: 20Gi, className: ""}
  # A forager offers its limits to nodes with `resources`. Without limits or `config.resources`, it offers the whole node.
  resources:
    requests: {cpu: 500m, memory: 512Mi}
  # The size of /dev/shm, whose files count as memory. The default is 1Gi, or 1/20 of a memory limit, from 64Mi to 2Gi.
  sharedMemory: ""
  env: []
  volumes: []
  volumeMounts: []
  podAnnotations: {}
  podSpec: {}
  enabled: true
  overrides: {} # by number, such as {"3": {config: {labels: {gpu: a100}}}, "4": {enabled: false}}

store:
  url: "" # init
  endpoint: "" # init
  region: "" # init
  credentialsSecret: "" # for s3://, a Secret whose key `credentials` is an AWS credentials file
  claim: "" # for file://, a ReadWriteMany claim to mount at that path

backup: # like `store`, but only for the queens; the default is the store
  url: ""
  endpoint: ""
  region: ""
  credentialsSecret: ""
  claim: ""

monitoring: # needs the Prometheus Operator
  enabled: false
  tokenSecret: "" # required: a Secret whose key `token` has the role `read`
  labels: {} # those that your Prometheus selects

drills:
  schedule: "" # such as "0 10 * * 2"; empty creates no CronJob
  suspend: false
  # A kubelet can wait five minutes before it restarts a queen that was killed repeatedly.
  args: [--all, --trials=1, --recovery-timeout=6m]

jobs: # the pods of the health check and the drills; `resources` also applies to `checkConfig`
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  podSpec: {}
