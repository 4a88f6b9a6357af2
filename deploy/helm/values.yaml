# The guide is docs/how-to/run-on-kubernetes.md. values.schema.json refuses unknown and unsafe values.

image:
  # Build the image from deploy/docker, and push it to your own registry.
  repository: myelin
  # By default, the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Replaces the name of the release in the names of all resources, and thus of the nodes. Cannot be changed later.
fullnameOverride: ""

cluster:
  # The contexts that a new cluster creates, and that a new primary joins.
  contexts: [default]
  # Which of them to create as DCB contexts, which Axon Framework 5 uses.
  dcbContexts: []
  # The internal host[:port] of a node of an existing cluster. If set, this release joins that cluster and never bootstraps one.
  join: ""
  # The internal host[:port] of the nodes that other releases add to this cluster. Pod 0 checks with them too before it bootstraps.
  extraPeers: []
  # The DNS suffix of the Kubernetes cluster.
  dnsSuffix: cluster.local
  # Nodes reach each other as POD.internalDomain. By default, the domain of the headless service.
  internalDomain: ""
  # Applications are redirected to POD.clientDomain. By default, internalDomain.
  clientDomain: ""
  # Parallel or OrderedReady. Cannot be changed later. With OrderedReady, one pod that cannot start keeps all later pods down,
  # and a rolling update with faulty values does not stop.
  podManagementPolicy: Parallel
  # Allows an upgrade to lower a replicaCount. Unregister the nodes first, or the cluster may lose its quorum.
  allowScaleDown: false

# The nodes that serve applications and form the quorum.
primaries:
  # 1, 3, 5 or 7. With cluster.join, also 0.
  replicaCount: 3
  # The volume for events, state and journal. Kubernetes does not allow changing these values later.
  persistence:
    # Only a single node may run without a volume. It loses all events when its pod is deleted.
    enabled: true
    size: 20Gi
    # By default, the default storage class.
    storageClass: ""
  backups:
    # Gives each pod a second volume, for backups. Cannot be changed later, and neither can size and storageClass.
    enabled: false
    size: 40Gi
    storageClass: ""
    # s3://BUCKET/PREFIX sends the scheduled backups to a bucket, with or without that volume. It needs backupKey.
    destination: ""
    # A cron expression, or "" for no scheduled backups. It needs the volume or a destination.
    schedule: "0 2 * * *"
    # The IANA time zone of the schedule, such as Europe/Berlin.
    timeZone: UTC
    # The number of scheduled backups to retain.
    keep: 7
    # The number of hours, days and months whose last backup is retained too.
    keepHourly: 0
    keepDaily: 0
    keepMonthly: 0
  # With a lower memory limit, a node lowers its own limits. See deploy/README.md.
  resources:
    requests: { cpu: "1", memory: 3Gi }
    limits: { memory: 3Gi }
  nodeSelector: {}
  tolerations: []
  # The nodeAffinity of the pods.
  nodeAffinity: {}

# The nodes that hold a live replica of every context, but never lead and serve no applications. The values are as for the primaries.
backupNodes:
  replicaCount: 0
  # PASSIVE_BACKUP or ACTIVE_BACKUP. Appends wait for an active backup, so that role requires two nodes.
  # It applies only when a node first joins. To change it later, also run `myelin set-node-role`.
  role: PASSIVE_BACKUP
  persistence:
    enabled: true
    size: 20Gi
    storageClass: ""
  backups:
    enabled: true
    size: 40Gi
    storageClass: ""
    destination: ""
    schedule: "0 2 * * *"
    timeZone: UTC
    keep: 7
    keepHourly: 0
    keepDaily: 0
    keepMonthly: 0
  resources:
    requests: { cpu: 500m, memory: 1536Mi }
    limits: { memory: 1536Mi }
  nodeSelector: {}
  tolerations: []
  nodeAffinity: {}

# How the pods reach the bucket of backups.destination and restore.from. The addressing style and server-side encryption are
# `properties` that start with myelin.s3.
s3:
  region: ""
  # The URL of a service other than Amazon S3.
  endpoint: ""
  # A secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Not needed if the service account has access.
  existingSecret: ""

# Encrypts and authenticates the backups in a bucket. To do without, set myelin.backup.allow-unsealed in `properties`.
backupKey:
  # A secret with the key backup-key. After a rotation, it also has former-backup-keys, which are separated by commas.
  existingSecret: ""

# Creates the cluster from a backup, if the volumes of all pods are empty. An existing cluster is never changed.
restore:
  # The s3:// URL of a backup, or its path in extraVolumeMounts.
  from: ""
  # Takes `from` for a directory of backups, and restores the newest current one.
  latest: false
  # Also restores contexts whose earliest events were deleted by retention.
  allowDeletedEvents: false
  # Accepts a backup in a bucket that was taken without a backup key, and that anyone who can write to the bucket may have changed.
  allowUnsealed: false

# "required" never puts two pods of the release on one machine. "preferred" does if it must, which suits only a test cluster.
antiAffinity: required

# Without a labelSelector, a constraint spreads the primaries and the backup nodes separately.
topologySpreadConstraints: []
#   - { topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule }

# Admits only the pods of this release, and the sources in these lists, each of which is the `from` of an ingress rule.
networkPolicy:
  enabled: false
  # Applications and operators, on ports 8124 and 8024. By default, the pods of this namespace.
  clients: [{ podSelector: {} }]
  # Prometheus, on port 8081.
  monitoring: []
  # The nodes of other releases, on port 8224.
  peers: []

accessControl:
  enabled: false
  # A secret with the key internal-token, with which the nodes authenticate each other.
  existingSecret: ""

tls:
  # TLS on all ports, and mutual TLS between the nodes. Set either existingSecret or certManager.issuerRef.
  enabled: false
  # A secret with the keys tls.crt, tls.key and ca.crt.
  existingSecret: ""
  certManager:
    # The issuer of a private CA, for example { name: my-ca, kind: ClusterIssuer }.
    issuerRef: {}
    # Further names for the certificate, such as that of a load balancer.
    extraDnsNames: []
  # none, optional or require: whether gRPC clients must present a certificate from the same CA.
  clientAuth: none

# The service through which applications and operators reach the primaries.
service:
  # Any type other than ClusterIP requires TLS and access control.
  type: ClusterIP
  annotations: {}

# Both resources need the Prometheus Operator.
monitoring:
  serviceMonitor:
    enabled: false
    labels: {}
    interval: 30s
    # A secret with the key token: that of an application with the role MONITOR. Required with access control.
    tokenSecret: ""
  # The rules of deploy/monitoring/alerts.yml. They cover all Myelin clusters, so enable them in one release per Prometheus.
  prometheusRule:
    enabled: false
    labels: {}
    # The URL of your copy of the repository, which turns the runbook annotations into links.
    runbookBaseUrl: ""

probes:
  # How long a node may take to open its ports, for example while it rebuilds an index, before it is restarted.
  startupTimeoutSeconds: 3600
  # How long a started node stays unready while a context lags or has no leader. Rolling updates and evictions wait for it.
  # A node that has not fully joined, or is cut off from the others, stays unready without a limit.
  # With OrderedReady, every wait ends after at most 30 seconds, because the nodes that it waits for may not start until it is ready.
  readinessTimeoutSeconds: 900

# Further properties of all nodes, by their full names. See docs/reference/configuration.md. Secrets are refused: put them in extraEnv.
properties: {}
#   myelin.admission.memory-max: 800MB

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# Labels for all resources and pods.
commonLabels: {}
podLabels: {}
podAnnotations: {}
priorityClassName: ""

serviceAccountName: ""
serviceAccount:
  # Creates the service account. Without serviceAccountName, it is named like the other resources.
  create: false
  # For example, eks.amazonaws.com/role-arn.
  annotations: {}

# The user and groups of the pods.
podSecurityContext:
  # Set this to false where the platform assigns them, as OpenShift does.
  enabled: true
  runAsUser: 1001
  runAsGroup: 1001
  fsGroup: 1001
