#!/usr/bin/env bash
# The first step of action.yml: chooses the Node.js, the names and the cache key of the other steps.
set -euo pipefail
cd "$GITHUB_ACTION_PATH"

output() { echo "$1=$2" >>"$GITHUB_OUTPUT"; }
fail() { echo "::error::$1"; exit 1; }

# The job's packages were installed for its own Node.js, so that one is preferred. The action
# setup-node would replace it for all later steps of the job.
check='parseInt(process.versions.node) >= 26 ? process.execPath : process.exit(1)'
for candidate in node "${RUNNER_TOOL_CACHE:-}"/node/*/*/bin/node; do
  node=$("$candidate" -p "$check" 2>/dev/null) && break
done
[ -n "$node" ] || fail "raft-chaos needs Node.js 26 or newer. Add actions/setup-node before it."
output node "$node"

# A shard leaves its verdict to the merge, so a merge that is skipped or taken for a shard would hide failures.
[[ $MERGE =~ ^(true|false)$ ]] || fail "The input merge must be true or false."
[[ $ISSUES =~ ^(true|false)$ ]] || fail "The input issues must be true or false."
[[ $MERGE = false || -z ${SHARD:-} ]] || fail "A job cannot have both shard and merge. Merge the shards in a job of its own."

# GitHub's artifact actions refuse all other servers. Their version 3 does not, but github.com fails a job that mentions it.
if [[ ${GITHUB_SERVER_URL:-https://github.com} =~ (//github\.com|\.ghe\.com)$ ]]; then
  output has-artifacts true
elif [[ $MERGE = true || -n ${SHARD:-} ]]; then
  fail "Shards need artifacts, which this action cannot use on GitHub Enterprise Server. Remove shard and merge."
else
  echo "::notice::On GitHub Enterprise Server, upload nightly-runs with actions/upload-artifact@v3 to keep the report."
fi

# Each use in a job needs its own artifact and ledger. A name may include a system's path.
NAME=${NAME//\//-}
[[ $NAME =~ ^[[:alnum:]][[:alnum:]\ ._-]*$ ]] || fail "The name may only have letters, digits, spaces and ._-/, and must begin with a letter or digit."
name=$NAME
suffix=${SHARD:+-shard-${SHARD%/*}}
uses=1
while [ -e "$RUNNER_TEMP/raft-chaos/$name$suffix" ]; do
  name=$NAME-$((++uses))
done
temp=$RUNNER_TEMP/raft-chaos/$name$suffix
mkdir -p "$temp"
touch "$temp/started"
output name "$name"
output artifact "$name$suffix"
output spare-artifact "$name$suffix-$RANDOM$RANDOM"
output temp "$temp"

# An earlier use in this job has left its build here. The key is a hash of the sources, because a
# branch or tag of the action can move.
output home "$PWD"
if [ ! -e dist/.build-stamp ]; then
  hash=$(find package*.json tsconfig*.json scripts src -type f -exec cksum {} + | LC_ALL=C sort | openssl sha256)
  output build-key "raft-chaos-build/$(uname -s)-$(uname -m)-${hash##* }"
fi
