# A node of the example: the compiled server, the Raft library and its only dependency. system.ts lists the files of the build context.
# The base can be any image with Node.js 26 or newer.
ARG BASE_IMAGE=node:26-bookworm-slim
FROM ${BASE_IMAGE}
WORKDIR /app
COPY . /app/
RUN mkdir -p /data
ENTRYPOINT ["node", "/app/dist/examples/library/redis-kv/server.js"]
