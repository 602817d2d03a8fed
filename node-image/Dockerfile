# A node of the cluster: the compiled node program and its only dependency. src/cluster/docker/images/build-context.ts assembles the build
# context. The base can be any image with Node.js 26 or newer.
ARG BASE_IMAGE=node:26-bookworm-slim
FROM ${BASE_IMAGE}
LABEL raft-chaos.image=node
WORKDIR /app
COPY . /app/
RUN mkdir -p /data
ENTRYPOINT ["node", "/app/dist/node/program/main.js"]
