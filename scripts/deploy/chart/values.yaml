# Pods. It can be raised at any time. Before lowering it, remove the last pods with 'vortex evict'.
replicaCount: 3

image:
  repository: localhost/vortex
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# A Secret with the keys cluster-secret, root-access-key and root-secret-key. Without it, the chart creates random ones
# and keeps them. Tools that only render the chart, such as Argo CD, need it: each rendering would create new ones.
existingSecret: ""
# Created together with the cluster.
buckets: []

persistence:
  size: 100Gi
  storageClass: ""  # default: that of the Kubernetes cluster

service:
  type: ClusterIP
  port: 9000
clusterDomain: cluster.local

# Each pod counts as a machine, so two on one host would fail together unexpectedly. Disable this only for trials.
onePodPerHost: true
nodeSelector: {}
tolerations: []
podAnnotations: {}
resources:
  requests:
    cpu: 500m
    memory: 1Gi
# Null lets the platform choose the user.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  # Otherwise every start would make the keys on the volume readable for the group.
  fsGroupChangePolicy: OnRootMismatch

disruptionBudget:
  enabled: true

# A PodMonitor. It requires the Prometheus operator.
monitor:
  enabled: false
  interval: 30s
  labels: {}

# For vortex-node, such as --metadata-memory=2GiB.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
