#!/usr/bin/env bash
# The first process of a node's namespaces: makes them look like a separate machine, and runs containerd and the kubelet.
# Usage: node.sh NUMBER
set -euo pipefail
source "$(dirname "$0")/common.sh"
number=$1
name=node-$number

# Each kubelet needs its own cgroup root, because it kills the pods that it finds there and does not know.
if [ "${2:-}" != --in-cgroup ]; then
  for hierarchy in $(findmnt --list --noheadings --types cgroup,cgroup2 --output TARGET | grep ^/sys/fs/cgroup); do
    cgroup=$hierarchy/$cgroup_prefix-$name
    mkdir -p "$cgroup"
    # A v1 cpuset starts empty, and a v2 cgroup has only the controllers that its parent enables.
    [ ! -e "$hierarchy/cpuset.cpus" ] || cp "$hierarchy"/cpuset.{cpus,mems} "$cgroup/"
    [ "$hierarchy" != /sys/fs/cgroup ] || sed -E 's/\S+/+&/g' "$hierarchy/cgroup.controllers" >"$hierarchy/cgroup.subtree_control"
    echo $$ >"$cgroup/cgroup.procs"
  done
  exec unshare --cgroup "$0" "$number" --in-cgroup
fi

# New mounts show this node's network interfaces and cgroups instead of the host's.
v1_mounts=$(findmnt --list --noheadings --types cgroup --output TARGET,FS-OPTIONS | grep ^/sys/fs/cgroup || true)
umount --lazy /sys
mount -t sysfs sysfs /sys
if [ -n "$v1_mounts" ]; then
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while read -r target options; do
    mkdir "$target"
    mount -t cgroup -o "$options" cgroup "$target"
  done <<<"$v1_mounts"
else
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  # A v2 cgroup can enable controllers for its children only while it has no process itself.
  mkdir -p /sys/fs/cgroup/init
  echo $$ >/sys/fs/cgroup/init/cgroup.procs
  sed -E 's/\S+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
fi

mkdir -p "$run/$name"/{lib,log,cni,sysctl,"registries/$registry"}
cd "$run/$name"
hostname "$name"
mount -t tmpfs tmpfs /run
mount --bind lib /var/lib
mount --bind log /var/log
mount --make-rshared /
echo 1 >/proc/sys/net/ipv4/ip_forward

# The kubelet would change these settings for the whole machine, unless they seem to have the values that it wants.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  key=${setting%=*}
  echo "${setting#*=}" >"sysctl/${key##*/}"
  mount --bind "sysctl/${key##*/}" "/proc/sys/$key"
done

cat >cni/pods.conflist <<END
{
  "cniVersion": "0.4.0",
  "name": "pods",
  "plugins": [{ "type": "bridge", "isDefaultGateway": true, "ipam": { "type": "host-local", "subnet": "$(pod_subnet "$number")" } }]
}
END
# A bridge without a fixed MAC address takes that of a pod's port, so deleting one pod could disconnect the others.
ip link add cni0 address "02:00:00:00:01:0$number" type bridge

printf 'server = "%s"\n[host]\n' "http://$control_ip:$registry_port" >"registries/$registry/hosts.toml"

cat >containerd.toml <<END
version = 2
[plugins."io.containerd.internal.v1.opt"]
path = "/var/lib/containerd-opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$pause_image"
# Lowering an OOM score needs CAP_SYS_RESOURCE, which root lacks in some sandboxes.
restrict_oom_score_adj = true
# A profile would stay loaded in the host's kernel.
disable_apparmor = true
cni = { bin_dir = "$tools/lib/cni", conf_dir = "$PWD/cni" }
registry = { config_path = "$PWD/registries" }
END

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { x509: { clientCAFile: "$run/cert.pem" }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [$control_ip]
clusterDomain: cluster.local
resolvConf: ""
failSwapOn: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
volumePluginDir: /var/lib/kubelet/volume-plugins
# The disk is the host's, which may well be fuller than the default thresholds.
evictionHard: { memory.available: 100Mi }
imageGCHighThresholdPercent: 100
END

start "$name-containerd" containerd --config containerd.toml
until [ -S /run/containerd/containerd.sock ]; do sleep 0.2; done
start "$name-kubelet" kubelet --config=kubelet.yaml --kubeconfig="$KUBECONFIG" --node-ip="$(node_ip "$number")"
wait -n
