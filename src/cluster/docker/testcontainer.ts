import type Docker from 'dockerode';
import type { GenericContainer } from 'testcontainers';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { loadTestcontainers } from '../../base/real/testcontainers.ts';
import { noteContainer } from '../../base/secrets/secrets.ts';

/** The container settings that the system's author controls. */
export interface ContainerSettings {
  readonly create: Docker.ContainerCreateOptions;
  readonly host: Docker.HostConfig;
  /** Tar archives to unpack into the container before it starts, with their target directories. */
  readonly archives: readonly { readonly tar: NodeJS.ReadableStream; readonly target: string }[];
}

/**
 * Extracts the settings from a `testcontainers` container object. The harness creates the container
 * itself, because testcontainers cannot share a PID namespace. Modules such as `RedisContainer`
 * finalize their settings only in `start`. So this calls `start`, which also pulls the image, and
 * aborts it in the lifecycle callback `beforeContainerCreated`.
 *
 * testcontainers has no getters for the settings, so this reads its non-public members with
 * bracket syntax, as in `container['createOpts']`. The compiler checks their names, and
 * `test/cluster/docker/testcontainer.docker.test.ts` checks their behavior.
 */
export async function settingsOf(container: GenericContainer): Promise<ContainerSettings> {
  if (typeof container['createArchiveToCopyToContainer'] !== 'function') {
    throw new ChaosError('unknown-container', 'the system did not return a Testcontainers (v10 to v12) container', {
      remedy: 'Return a GenericContainer that is not started, such as `new RedisContainer("redis:7")`.',
    });
  }

  await loadTestcontainers();
  const abort = new Error('container start aborted on purpose, after its settings were captured');
  const moduleCallback: (() => Promise<void>) | undefined = Object.getPrototypeOf(container).beforeContainerCreated;
  container['beforeContainerCreated'] = async () => {
    await moduleCallback?.call(container);
    throw abort;
  };
  await container.start().catch((thrown: unknown) => {
    if (thrown !== abort) {
      throw asChaosError(thrown, 'cannot configure the Testcontainers container');
    }
  });

  const files: NodeJS.ReadableStream & { finalize(): unknown } = await container['createArchiveToCopyToContainer']();
  files.finalize();
  const { Image, Cmd, Entrypoint, Env, User, WorkingDir } = container['createOpts'];
  // Register any secrets in these settings, so that they are redacted from all output.
  noteContainer({ Env, Cmd });
  // Omit these settings, because the pod controls ports, names and addresses.
  const { PortBindings, ExtraHosts, NetworkMode, AutoRemove, ...host } = container['hostConfig'];
  return {
    create: withoutUndefined({ Image, Cmd, Entrypoint, Env, User, WorkingDir }),
    host,
    archives: [{ tar: files, target: '/' }, ...container['archivesToCopy']],
  };
}

function withoutUndefined(options: object): Docker.ContainerCreateOptions {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}
