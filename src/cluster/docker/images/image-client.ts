// Pulls and builds through the image client of testcontainers, which knows `docker login`,
// credential helpers and .dockerignore. That client is internal. The public API for building images
// is not used, because that needs the image of Ryuk (the cleanup container of testcontainers),
// drops the engine's errors, and may choose a different Docker engine than the run uses. The
// imports below rely on the exact version of testcontainers in package.json.

import { PassThrough, Readable } from 'node:stream';
import type Docker from 'dockerode';
import type { DockerImageClient } from 'testcontainers/build/container-runtime/clients/image/docker-image-client.js';
import { followProgress, nullIfNotFound } from '../engine.ts';

/** The key under which `docker login` stores the credentials for Docker Hub. */
const defaultRegistry = 'https://index.docker.io/v1/';

/**
 * How long to wait for an image registry's first response, in milliseconds. Without a timeout, a
 * firewall that drops packets would block startup forever.
 */
const registryTimeoutMs = 20_000;

/** Pulls an image, by default for the engine's platform. Rejects with the engine's error. */
export async function pullImage(docker: Docker, reference: string, platform?: string): Promise<void> {
  const { ImageName } = await import('testcontainers/build/container-runtime/image-name.js');
  // The client finds the credentials for Docker Hub only for a name without a registry.
  const name = ImageName.fromString(reference.replace(/^(index\.)?docker\.io\//, ''));
  await withImageClient(docker, (client) =>
    // `client.pull` rejects only if it cannot look up credentials. Then retry without them, which
    // works for a public image.
    client.pull(name, { force: true, platform }).catch((loginError: Error) =>
      requestPull(docker, name.string, { platform }).catch((cause: Error) => {
        throw new Error(`${cause.message}; cannot read the credentials: ${loginError.message}`, { cause });
      }),
    ),
  );
  // An image from a mirror has a prefixed name. Tag it with the requested name, so that it can be
  // looked up.
  if (process.env['TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX'] && !reference.includes('@')) {
    await docker.getImage(name.string).tag({ repo: reference });
  }
}

/** Builds an image from a folder. Rejects with the engine's error. */
export async function buildFolder(docker: Docker, folder: string, options: Docker.ImageBuildOptions): Promise<void> {
  await withImageClient(docker, (client) => client.build(folder, options));
}

/**
 * Pulls a Dockerfile's base images in advance, because private images need credentials. Failures
 * are ignored here: the build reports them if it needs the image.
 */
export async function pullBaseImages(
  docker: Docker,
  dockerfile: string,
  buildArgs: Readonly<Record<string, string>>,
  platform?: string,
): Promise<void> {
  // Importing this module starts reading Docker's config.json. If that file is empty or invalid,
  // the read rejects with nobody awaiting it. Looking up credentials at once awaits the read, and
  // so prevents an unhandled rejection.
  const { getAuthConfig } = await import('testcontainers/build/container-runtime/auth/get-auth-config.js');
  await getAuthConfig(defaultRegistry).catch(() => undefined);

  const { getDockerfileImages } = await import('testcontainers/build/utils/dockerfile-parser.js');
  for (const { string: reference } of await getDockerfileImages(dockerfile, buildArgs)) {
    // A name without a slash is that of an official image, or of an earlier build stage. Neither
    // needs credentials.
    if (reference.includes('/')) {
      await nullIfNotFound(docker.getImage(reference).inspect())
        .then(async (image) => image ?? pullImage(docker, reference, platform))
        .catch(() => undefined);
    }
  }
}

/**
 * Calls `use` with the image client of testcontainers. That client ignores errors in progress
 * streams. So it gets a stand-in for dockerode, which reads those streams itself, and this function
 * rejects with their error.
 */
async function withImageClient(docker: Docker, use: (client: DockerImageClient) => Promise<void>): Promise<void> {
  const { DockerImageClient } = await import(
    'testcontainers/build/container-runtime/clients/image/docker-image-client.js'
  );
  let outcome = Promise.resolve();
  const follow = async (request: Promise<void>): Promise<Readable> => {
    outcome = request;
    await Promise.allSettled([request]);
    return Readable.from([]);
  };
  const requests = {
    pull: (reference: string, options: object) => follow(requestPull(docker, reference, options)),
    buildImage: (archive: Readable, options: Docker.ImageBuildOptions) =>
      follow(buildArchive(docker, archive, options)),
  };
  await use(new DockerImageClient(requests as unknown as Docker, defaultRegistry));
  await outcome;
}

/** Builds an image from a tar archive. Uses dockerode, since testcontainers builds only folders. */
export async function buildArchive(
  docker: Docker,
  archive: NodeJS.ReadableStream,
  options: Docker.ImageBuildOptions,
): Promise<void> {
  // If a file cannot be read, send an invalid archive, so that the engine ends the build. Aborting
  // the request instead would make dockerode leave BuildKit's session open.
  const body = archive.pipe(new PassThrough());
  let readError: Error | undefined;
  archive.on('error', (error: Error) => {
    readError = error;
    body.end('truncated');
  });
  await docker
    .buildImage(body, options)
    .then((progress) => followProgress(docker, progress))
    .finally(() => readError && Promise.reject(readError));
}

async function requestPull(docker: Docker, reference: string, options: object): Promise<void> {
  const controller = new AbortController();
  const timeout = setTimeout(() => controller.abort(), registryTimeoutMs);
  try {
    const progress = await docker.pull(reference, { ...options, abortSignal: controller.signal });
    clearTimeout(timeout);
    await followProgress(docker, progress);
  } catch (thrown) {
    throw controller.signal.aborted ? new Error(`no response within ${registryTimeoutMs / 1000} s`) : thrown;
  } finally {
    clearTimeout(timeout);
  }
}
