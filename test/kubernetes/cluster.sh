#!/usr/bin/env bash
# Runs a real Kubernetes cluster of two nodes on this machine, from packages alone: unlike kind, it pulls no image.
#
#   cluster.sh up     installs what is missing, and returns when both nodes are ready. The cluster keeps running.
#   cluster.sh env    prints exports for `eval`. The context is `test`; no context is the current one.
#   cluster.sh down   removes the cluster and its state folder, $RAFT_CHAOS_KUBE_DIR, which also has the logs.
#
# It needs root, Debian or Ubuntu, Docker, Node.js and micromamba. Its addresses are fixed, so a machine can have one such cluster.
# Pods can pull what Docker has pushed to $RAFT_CHAOS_REGISTRY. They reach each other and the host, but not the internet.
# There is no kube-proxy, so only headless services work.
set -euo pipefail
scripts=$(dirname "$(realpath "$0")")/cluster
source "$scripts/common.sh"

fail() { echo "cluster.sh: $*" >&2; exit 1; }

# The cluster's processes hold this lock. A process ID alone could be stale.
is_running() { [ -e "$run/lock" ] && ! flock --nonblock "$run/lock" true; }

wait_for() {
  local what=$1 deadline=$((SECONDS + 300))
  shift
  until "$@" >/dev/null 2>&1; do
    if ! is_running || ((SECONDS > deadline)); then
      tail -n 10 "$run"/logs/*.log >&2
      fail "$what did not start. See $run/logs, then run: $0 down"
    fi
    sleep 1
  done
}

install_packages() {
  local entry missing=()
  for entry in containerd runc docker-registry iptables openssl curl gcc nft:nftables ip:iproute2 pgrep:procps; do
    command -v "${entry%:*}" >/dev/null || missing+=("${entry#*:}")
  done
  [ -e /usr/include/signal.h ] || missing+=(libc6-dev)
  if [ ${#missing[@]} -gt 0 ]; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
  fi
  # 1.34 is the last version whose kubelet accepts cgroup v1 by default.
  [ -x "$tools/bin/kubelet" ] ||
    micromamba create -y -q -p "$tools" -c conda-forge kubernetes-{server,node,client}=1.34 cni-plugins coredns etcd >/dev/null
}

# One self-signed key pair serves the API, signs service account tokens, and identifies the API server to kubelets.
write_credentials() (
  umask 077
  openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=kubernetes -addext "subjectAltName=IP:$control_ip" \
    -keyout "$run/key.pem" -out "$run/cert.pem" 2>"$run/logs/openssl.log"
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >"$run/tokens.csv"
  cat >"$run/kubeconfig" <<END
apiVersion: v1
kind: Config
clusters: [{ name: test, cluster: { server: "https://$control_ip:6443", certificate-authority-data: "$(base64 -w0 "$run/cert.pem")" } }]
users: [{ name: admin, user: { token: "$token" } }]
contexts: [{ name: test, context: { cluster: test, user: admin } }]
END
  # The components of Kubernetes have no flag that selects a context.
  { cat "$run/kubeconfig"; echo 'current-context: test'; } >"$KUBECONFIG"
)

start_cluster() {
  mkdir -p "$run"/{logs,bin}
  # Only kubectl goes on the user's PATH, where the other programs would shadow the system's.
  ln -s "$tools/bin/kubectl" "$run/bin/"
  write_credentials
  # Bash reads a script while it runs, and the checkout may change or vanish meanwhile.
  cp -r "$scripts" "$run/scripts"
  (
    cd "$run"
    flock 9
    setsid unshare --pid --mount-proc --fork --kill-child scripts/control-plane.sh </dev/null >logs/cluster.log 2>&1 &
    echo $! >pid
  ) 9>"$run/lock"
}

push_pause_image() {
  gcc -std=c23 -Os -static -o "$run/pause" "$scripts/pause.c"
  tar -C "$run" --mode=755 -c pause | docker import -c 'ENTRYPOINT ["/pause"]' - "$pause_image"
  docker push "$pause_image"
  docker rmi "$pause_image"
}

up() {
  if ! is_running; then
    [ ! -e "/sys/class/net/$host_link" ] || fail "a cluster with another RAFT_CHAOS_KUBE_DIR is running. Stop it first."
    remove_cluster
    mkdir -p "$RAFT_CHAOS_KUBE_DIR"
    [ -O "$RAFT_CHAOS_KUBE_DIR" ] || fail "$RAFT_CHAOS_KUBE_DIR belongs to another user. Set RAFT_CHAOS_KUBE_DIR to a new folder."
    install_packages
    start_cluster
  fi
  wait_for 'the registry' curl --fail --max-time 5 --noproxy '*' "http://$registry/v2/"
  push_pause_image >/dev/null
  wait_for 'the control plane' kubectl --request-timeout=5s get serviceaccount/default
  kubectl --request-timeout=60s apply -f "$scripts/storage-class.yaml" >/dev/null
  wait_for 'a node' kubectl --request-timeout=15s wait --for=condition=Ready --timeout=10s "${node_numbers[@]/#/node/node-}"
  echo "The cluster is ready after $SECONDS s. To use it: eval \"\$($0 env)\""
}

remove_cluster() {
  if is_running; then
    # The kernel would remove the link too, but only some time after the processes.
    ip link delete "$host_link" 2>/dev/null || true
    # When the first process of a PID namespace dies, so do all others, and their mounts and networks go with them.
    kill -KILL "$(pgrep --parent "$(cat "$run/pid")")"
    flock --timeout 120 "$run/lock" true || fail "the processes below $(cat "$run/pid") have not exited"
  fi
  if [ -d "$run" ]; then
    find /sys/fs/cgroup -ignore_readdir_race -depth -type d -path "*/$cgroup_prefix-node-*" -delete
    rm -rf "$run"
  fi
}

down() {
  remove_cluster
  rm -rf "$tools"
  [ ! -d "$RAFT_CHAOS_KUBE_DIR" ] || rmdir --ignore-fail-on-non-empty "$RAFT_CHAOS_KUBE_DIR"
}

case ${1:-} in
  up | down)
    [ "$EUID" = 0 ] || fail "$1 needs root"
    "$1"
    ;;
  env) printf 'export KUBECONFIG=%q\nexport PATH=%q:"$PATH"\nexport RAFT_CHAOS_REGISTRY=%q\n' "$run/kubeconfig" "$run/bin" "$registry" ;;
  *) fail 'usage: cluster.sh up|env|down' ;;
esac
