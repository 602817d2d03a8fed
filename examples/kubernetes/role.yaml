# The least rights that raft-chaos needs. Apply this in your namespace, and bind the Roles that you use:
#   kubectl create rolebinding raft-chaos-jobs --role raft-chaos-jobs --serviceaccount NAMESPACE:ACCOUNT

# Nightly runs with --shards.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raft-chaos-jobs
rules:
  - { apiGroups: [batch], resources: [jobs], verbs: [create, get, delete] }
  - { apiGroups: [""], resources: [pods], verbs: [get, list] }
  # A shard prints its results to its log.
  - { apiGroups: [""], resources: [pods/log], verbs: [get] }
  # Events say why a pod was refused.
  - { apiGroups: [""], resources: [events], verbs: [list] }
---
# Partitions, pauses, kills and slow links. To allow only some pods, add `resourceNames` to all rules but the first.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: raft-chaos-faults }
rules:
  - { apiGroups: [""], resources: [pods], verbs: [list, watch] }
  - { apiGroups: [""], resources: [pods, pods/log], verbs: [get] }
  - { apiGroups: [""], resources: [pods/ephemeralcontainers], verbs: [get, patch] }
  - { apiGroups: [""], resources: [pods/attach, pods/exec], verbs: [create] }
---
# In addition, for --nemesis delete-pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: raft-chaos-delete-pod }
rules:
  - { apiGroups: [""], resources: [pods], verbs: [delete] }
---
# In addition, to deploy the built-in Raft nodes and remove them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: raft-chaos-nodes }
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [create, get, list, delete] }
  - { apiGroups: [""], resources: [services], verbs: [create, get, list, delete] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, delete] }
  - { apiGroups: [""], resources: [pods], verbs: [delete] }
