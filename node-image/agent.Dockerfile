# The agent of a node's pod: the compiled agent program, and nft, iptables and Perl's modules, which are installed from Debian if the base image does not have them.
ARG BASE_IMAGE=node:26-bookworm-slim
FROM ${BASE_IMAGE}
LABEL raft-chaos.image=agent
RUN (command -v nft && command -v iptables && perl -MTime::HiRes -e 1) || \
    (apt-get update && apt-get install -y --no-install-recommends nftables iptables perl && rm -rf /var/lib/apt/lists/*)
WORKDIR /app
COPY . /app/
# The agent is small and mostly idle, so V8's background compilation and garbage collection would cost more than they save.
ENTRYPOINT ["node", "--no-opt", "--no-memory-reducer", "--single-threaded", "/app/dist/cluster/agent/main.js"]
