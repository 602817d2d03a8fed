import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { ChaosError } from '../../base/errors.ts';
import { isKubernetesPods } from '../../system/image.ts';
import { connectEngine } from '../docker/engine.ts';
import { type ImageOptions, podImages } from '../docker/images/images.ts';
import type { ContainerStatus } from './pod-object.ts';

/** The names of the images that a run uses. `node` is null if the run tests existing pods. */
export interface ClusterImages {
  readonly agent: string;
  readonly node: string | null;
}

const pushTimeoutMs = 900_000;

/**
 * Builds the images with the local Docker engine, and pushes them to RAFT_CHAOS_REGISTRY if that is
 * set. RAFT_CHAOS_AGENT_IMAGE names an existing image to use for the agent instead.
 */
export async function clusterImages(options: ImageOptions): Promise<ClusterImages> {
  const { RAFT_CHAOS_AGENT_IMAGE: agentImage, RAFT_CHAOS_REGISTRY: registry } = options.environment;
  if (agentImage && isKubernetesPods(options.system.image)) {
    return { agent: agentImage, node: null };
  }

  const { docker } = await connectEngine().catch(({ code, message }: ChaosError) => {
    const remedy =
      'Start Docker, which builds the images. For existing pods, RAFT_CHAOS_AGENT_IMAGE can name a published agent image instead.';
    throw new ChaosError(code, message, { remedy });
  });
  const { agent, node } = await podImages(docker, options);

  const publish = async (reference: string) => (registry ? push(reference, registry, options.log) : reference);
  return { agent: agentImage || (await publish(agent.reference)), node: node && (await publish(node.reference)) };
}

/**
 * Pushes an image, and resolves to its name in the registry. It uses the `docker` command, which
 * has the user's credentials.
 */
async function push(reference: string, registry: string, log: (line: string) => void): Promise<string> {
  const target = `${registry.replace(/\/$/, '')}/${reference}`;
  const docker = (...args: string[]) => promisify(execFile)('docker', args, { timeout: pushTimeoutMs });
  log(`pushing the image ${target}`);
  try {
    await docker('tag', reference, target);
    await docker('push', '--quiet', target);
    return target;
  } catch (cause) {
    const remedy = 'Check RAFT_CHAOS_REGISTRY, and log in with `docker login`.';
    throw new ChaosError('no-image', (cause as Error).message.trim(), { remedy, cause });
  }
}

/**
 * Returns the image fields of a container spec. A name without a slash denotes a local image. It is
 * never pulled, because a public registry might have a stranger's image of that name.
 */
export function imageSettings(image: string): object {
  return { image, imagePullPolicy: image.includes('/') ? 'IfNotPresent' : 'Never' };
}

/** Throws if a container is waiting for a reason such as `ErrImagePull` or `ImagePullBackOff`. */
export function throwIfUnpullable({ waiting }: ContainerStatus['state'], image: string): void {
  if (!waiting?.reason?.includes('Image')) {
    return;
  }
  throw new ChaosError('no-image', `the cluster cannot get the image ${image}: ${waiting.message ?? waiting.reason}`, {
    remedy: `Set RAFT_CHAOS_REGISTRY to a registry that the cluster can pull from, or load the image by hand, as with \`kind load docker-image ${image}\`.`,
  });
}
