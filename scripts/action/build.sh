#!/usr/bin/env bash
# Builds whatever the cache of action.yml lacked, without root and only in the action's own folder.
set -euo pipefail
cd "$GITHUB_ACTION_PATH"
PATH=$(dirname "$NODE"):$PATH

if [ ! -e dist/.build-stamp ]; then
  # The job may have set NODE_ENV=production, which omits the compiler.
  npm ci --include=dev --ignore-scripts --no-audit --no-fund
  npm run build
fi

# Few runners have a compiler for WebAssembly, and installing one would change the machine.
compile_redis_in_docker() {
  local image=${RAFT_CHAOS_BASE_IMAGE:-node:26-bookworm-slim}
  tar -c src/simulator/databases/redis |
    docker run --rm --interactive --network host --workdir /tmp --entrypoint sh "$image" -ec '
      tar -x
      apt-get update -qq >&2
      apt-get install -qq --no-install-recommends clang lld wasi-libc libclang-rt-dev-wasm32 >&2
      node src/simulator/databases/redis/build.mjs >&2
      tar -c dist' |
    tar -x
}

# A build without Redis has another key, so that the next job tries again.
if [ -e dist/simulator/redis.wasm ] || npm run -s redis 2>/dev/null || compile_redis_in_docker; then
  echo "key=$KEY-redis" >>"$GITHUB_OUTPUT"
else
  echo "::warning::Redis could not be compiled, so simulations with redis() will have no verdict."
  echo "key=$KEY" >>"$GITHUB_OUTPUT"
fi
