#!/usr/bin/env bash
# Starts the cluster of cluster.sh, runs everything that needs it, and removes it. It needs `npm run build`.
set -euo pipefail
cd "$(dirname "$0")/../.."

test/kubernetes/cluster.sh up
trap 'test/kubernetes/cluster.sh down' EXIT
eval "$(test/kubernetes/cluster.sh env)"

status=0
npm run test:kubernetes || status=1
npm run verdicts -- accuracy --no-docker --kubernetes test/default raft || status=1
# The local swarm gets as many cores as the two shards.
taskset --cpu-list 0,1 node bench/kubernetes/throughput.mjs || status=1
exit $status
