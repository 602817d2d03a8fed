# The least rights that raft-chaos needs. Apply this in your namespace, and bind the Roles that you use:
#   kubectl create rolebinding raft-chaos-jobs --role raft-chaos-jobs --serviceaccount NAMESPACE:ACCOUNT

# Nightly runs and swarms with --shards.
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
