# The image for --runner-image: raft-chaos and your project. Build it in the folder in which you run raft-chaos.
# List secrets, .git, node_modules, runs and nightly-runs in your .dockerignore.
# BASE_IMAGE is ghcr.io/OWNER/raft-chaos/runner:VERSION. If your project depends on raft-chaos, any image with Node.js 26 and npm will do.
ARG BASE_IMAGE
FROM ${BASE_IMAGE}
# If your system needs environment variables, a build step or a PostgreSQL server, add them to a copy of this file.
WORKDIR /project
ENV PATH=/project/node_modules/.bin:$PATH
COPY --chown=1000 . .
RUN if [ -f package-lock.json ]; then npm ci; fi
USER 1000
