#!/usr/bin/env bash
# The first process of the cluster's PID and mount namespaces: creates the network, and starts the control plane and the nodes.
set -euo pipefail
source "$(dirname "$0")/common.sh"

# With a private /run, the network namespaces last only as long as this process.
mount -t tmpfs tmpfs /run
in_network() { nsenter --net="/run/netns/$1" "${@:2}"; }

# Usage: connect NETWORK_NAMESPACE INTERFACE ADDRESS
connect() {
  local number
  ip -n control link add "to-$1" type veth peer name "$2" netns "$1"
  ip -n control link set "to-$1" master switch up
  ip -n "$1" address add "$3/24" dev "$2"
  ip -n "$1" link set "$2" up
  for number in "${node_numbers[@]}"; do
    [ "$1" = "node-$number" ] || ip -n "$1" route add "$(pod_subnet "$number")" via "$(node_ip "$number")"
  done
}

# The bridge is not in the host's namespace, where Docker's firewall drops forwarded packets.
ip netns add control
ip -n control link set lo up
ip -n control link add switch address 02:00:00:00:00:02 up type bridge
ip -n control address add "$control_ip/24" dev switch
ip netns attach host $$
connect host "$host_link" "$host_ip"
for number in "${node_numbers[@]}"; do
  ip netns add "node-$number"
  ip -n "node-$number" link set lo up
  connect "node-$number" eth0 "$(node_ip "$number")"
  ip -n control route add "$(pod_subnet "$number")" via "$(node_ip "$number")"
done

# Two registries share one folder, for Docker and for the nodes. A single one would have to listen on the host's public addresses too.
echo "{ version: 0.1, log: { level: warn }, storage: { filesystem: { rootdirectory: '$run/registry' } } }" >registry.yaml
REGISTRY_HTTP_ADDR=127.0.0.1:$registry_port start registry docker-registry serve registry.yaml
REGISTRY_HTTP_ADDR=$control_ip:$registry_port start mirror in_network control docker-registry serve registry.yaml

start etcd in_network control etcd --data-dir=etcd --unsafe-no-fsync
start apiserver in_network control kube-apiserver --etcd-servers=http://127.0.0.1:2379 \
  --advertise-address="$control_ip" --service-cluster-ip-range=10.96.0.0/16 \
  --tls-cert-file=cert.pem --tls-private-key-file=key.pem --token-auth-file=tokens.csv --authorization-mode=RBAC \
  --service-account-issuer=https://kubernetes.default.svc --service-account-signing-key-file=key.pem --service-account-key-file=key.pem \
  --kubelet-client-certificate=cert.pem --kubelet-client-key=key.pem --kubelet-preferred-address-types=InternalIP
until kubectl --request-timeout=5s get --raw /readyz >/dev/null 2>&1; do sleep 1; done

options=(--kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0)
start controller-manager in_network control kube-controller-manager "${options[@]}" --service-account-private-key-file=key.pem \
  --root-ca-file=cert.pem --flex-volume-plugin-dir="$run/volume-plugins"
start scheduler in_network control kube-scheduler "${options[@]}"
NODE_EXTRA_CA_CERTS=cert.pem start provisioner in_network control node scripts/provisioner.mjs "$control_ip" tokens.csv "$run/volumes"

# There is no upstream server: names outside the cluster do not exist.
cat >Corefile <<END
cluster.local {
  kubernetes {
    kubeconfig "$KUBECONFIG" test
  }
}
. {
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
start coredns in_network control coredns -conf Corefile

for number in "${node_numbers[@]}"; do
  start "node-$number" in_network "node-$number" unshare --pid --mount-proc --ipc --uts --fork scripts/node.sh "$number"
done

# If any component exits, the cluster stops: that is easier to diagnose than half a cluster.
wait -n
