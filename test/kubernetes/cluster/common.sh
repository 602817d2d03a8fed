# Paths and addresses that the cluster's scripts share.
RAFT_CHAOS_KUBE_DIR=$(realpath -m "${RAFT_CHAOS_KUBE_DIR:-${TMPDIR:-/tmp}/raft-chaos-kube}")
tools=$RAFT_CHAOS_KUBE_DIR/tools
run=$RAFT_CHAOS_KUBE_DIR/run
export RAFT_CHAOS_KUBE_DIR KUBECONFIG=$run/components.kubeconfig PATH=$tools/bin:$PATH

node_numbers=(1 2)
cgroup_prefix=raft-chaos-kube

# The host, the control plane and the nodes share one /24. Each node routes to its own pods.
host_link=raft-chaos-kube
host_ip=10.124.0.1
control_ip=10.124.0.2
node_ip() { echo "10.124.0.1$1"; }
pod_subnet() { echo "10.123.$1.0/24"; }

# Docker pushes without TLS only to localhost.
registry_port=5055
registry=localhost:$registry_port
pause_image=$registry/pause:1

# Usage: start LOG_NAME COMMAND...
start() { "${@:2}" >"$run/logs/$1.log" 2>&1 & }
