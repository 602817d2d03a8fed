# The base of runner images: Node.js and raft-chaos. `scripts/build-image.mjs runner` installs the package into the build context.
ARG BASE_IMAGE=node:26-bookworm-slim
FROM ${BASE_IMAGE}
# A project finds this copy unless it has its own.
COPY node_modules /node_modules
ENV PATH=/node_modules/.bin:$PATH
WORKDIR /project
