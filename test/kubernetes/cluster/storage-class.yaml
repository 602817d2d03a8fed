# provisioner.mjs provisions the volumes of this class.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local
  annotations: { storageclass.kubernetes.io/is-default-class: "true" }
provisioner: raft-chaos.test/local
volumeBindingMode: WaitForFirstConsumer
