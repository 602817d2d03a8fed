// Pulls an image: first anonymously with dockerode, and if that fails, with testcontainers, which
// knows `docker login` and credential helpers. It comes second because it has no timeout, and drops
// the errors that the engine reports during a download.

import type Docker from 'dockerode';
import type { ImageName } from 'testcontainers';
import { loadTestcontainers } from '../../../base/real/testcontainers.ts';
import { connectTestcontainers, engineMessage, followProgress, inspectImage, nullIfNotFound } from '../engine.ts';

/**
 * How long to wait for an image registry's first response, in milliseconds. Without a timeout, a
 * firewall that drops packets would block startup forever.
 */
const registryTimeoutMs = 20_000;

/** Pulls an image, by default for the engine's platform. Rejects with the engine's reasons. */
export async function pullImage(docker: Docker, reference: string, platform?: string): Promise<void> {
  const { ImageName } = await loadTestcontainers();
  // testcontainers finds the credentials for Docker Hub only for a name without a registry.
  const name = ImageName.fromString(reference.replace(/^(index\.)?docker\.io\//, ''));

  const refusal = await pullAnonymously(docker, name, platform);
  if (refusal !== null) {
    await pullWithLogin(docker, name, platform).catch((cause: unknown) => {
      const reason = engineMessage(cause);
      throw new Error(reason === refusal ? reason : `${reason}; without credentials: ${refusal}`, { cause });
    });
  }

  // An image from a mirror has a prefixed name. Tag it with the requested name, so that it can be
  // looked up.
  if (process.env['TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX'] && !reference.includes('@')) {
    await docker.getImage(name.string).tag({ repo: reference });
  }
}

/** Resolves to null, or to the engine's error message. Rejects if the registry is silent. */
async function pullAnonymously(docker: Docker, name: ImageName, platform?: string): Promise<string | null> {
  const controller = new AbortController();
  using timeout = setTimeout(() => controller.abort(), registryTimeoutMs);
  try {
    const progress = await docker.pull(name.string, { platform, abortSignal: controller.signal });
    clearTimeout(timeout);
    await followProgress(docker, progress);
    return null;
  } catch (thrown) {
    if (controller.signal.aborted) {
      throw new Error(`no response within ${registryTimeoutMs / 1000} s`);
    }
    return engineMessage(thrown);
  }
}

async function pullWithLogin(docker: Docker, name: ImageName, platform?: string): Promise<void> {
  const client = await connectTestcontainers(docker);
  await client.image.pull(name, { force: true, platform });

  // That also resolves if the download has failed.
  const image = await nullIfNotFound(inspectImage(docker, name.string, platform));
  const architecture = platform?.split('/')[1];
  if (image === null || (architecture !== undefined && architecture !== image.Architecture)) {
    throw new Error(`the image did not arrive (\`docker pull ${name.string}\` shows why)`);
  }
}
