import type Docker from 'dockerode';
import type { GenericContainer } from 'testcontainers';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { prepareTestcontainers } from './engine.ts';

/** The container settings that the system's author controls. */
export interface ContainerSettings {
  readonly create: Docker.ContainerCreateOptions;
  readonly host: Docker.HostConfig;
  /** Tar archives to unpack into the container before it starts, with their target directories. */
  readonly archives: readonly { readonly tar: NodeJS.ReadableStream; readonly target: string }[];
}

/** Private members of a `testcontainers` container object. They have existed since version 10. */
interface Inside {
  readonly createOpts: Docker.ContainerCreateOptions;
  readonly hostConfig: Docker.HostConfig;
  readonly archivesToCopy: readonly { readonly tar: NodeJS.ReadableStream; readonly target: string }[];
  readonly createArchiveToCopyToContainer: () => Promise<NodeJS.ReadableStream & { finalize(): unknown }>;
  startContainer: () => Promise<never>;
  reuse: boolean;
}

/**
 * Extracts the settings from a `testcontainers` container object. Ready-made containers such as `RedisContainer` finalize their settings only in
 * `start`. So this calls `start`, and aborts it just before the container would be created. As a side effect, the image is pulled.
 */
export async function settingsOf(container: GenericContainer): Promise<ContainerSettings> {
  const inside = container as unknown as Inside;
  if (typeof inside.startContainer !== 'function' || typeof inside.createArchiveToCopyToContainer !== 'function') {
    throw new ChaosError('unknown-container', 'the system returned no container of testcontainers, version 10 to 12', {
      remedy: 'Return a GenericContainer that is not started, such as `new RedisContainer("redis:7")`.',
    });
  }
  prepareTestcontainers();
  const complete = new Error('the settings are complete');
  inside.startContainer = () => Promise.reject(complete);
  inside.reuse = false;
  await container
    .withAutoCleanup(false)
    .start()
    .catch((thrown: unknown) => {
      if (thrown !== complete) throw asChaosError(thrown, 'the container of testcontainers cannot be made');
    });
  const files = await inside.createArchiveToCopyToContainer();
  files.finalize();
  const { Image, Cmd, Entrypoint, Env, User, WorkingDir } = inside.createOpts;
  // Omit these settings, because the pod controls ports, names and addresses.
  const { PortBindings, ExtraHosts, NetworkMode, AutoRemove, ...host } = inside.hostConfig;
  return {
    create: withoutUndefined({ Image, Cmd, Entrypoint, Env, User, WorkingDir }),
    host,
    archives: [{ tar: files, target: '/' }, ...inside.archivesToCopy],
  };
}

function withoutUndefined(options: object): Docker.ContainerCreateOptions {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}
