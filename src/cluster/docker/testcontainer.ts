// The subclass through which testcontainers creates and starts the containers of a pod. No other
// file uses the protected members of `GenericContainer`. This one imports testcontainers, so it is
// loaded only on demand, after `connectTestcontainers`.

import type Docker from 'dockerode';
import { GenericContainer, Wait } from 'testcontainers';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { noteContainer } from '../../base/secrets/settings.ts';

/** A hook throws this to end `start` early, because testcontainers has no separate steps. */
const endOfStart = new Error('the start of a container was ended on purpose');

export class PodContainer extends GenericContainer {
  #onCreated: (id: string) => Promise<void> = async () => undefined;

  /** The engine must have the image. */
  constructor(image: string) {
    super(image);
    // testcontainers would prefix the name with a mirror, although the image may be a local build.
    Object.assign(this.imageName, { string: image });
    this.createOpts.Image = image;
    // The watchdog replaces Ryuk, and the system's `ready` replaces the wait strategy.
    this.withAutoCleanup(false).withWaitStrategy(Wait.forAll([]));
    // The user may have called `TestContainers.exposeHostPorts`. All containers but testcontainers'
    // own helpers then get a network that partitions do not cut, and a host entry, which the engine
    // refuses for a container in another one's network namespace.
    this['isHelperContainer'] = () => true;
  }

  /**
   * Returns a container with the program, files and limits of the user's definition, but without
   * its ports, names and networks. The definition cannot be started itself: a module's `start` goes
   * on to use published ports, and an older testcontainers always runs Ryuk. Modules complete their
   * settings only in `start`, though, so it runs until the image has been pulled.
   */
  static async from(definition: GenericContainer): Promise<PodContainer> {
    if (!Array.isArray(definition['contentsToCopy'])) {
      throw new ChaosError('unknown-container', 'the system did not return a Testcontainers (v10 to v12) container', {
        remedy: 'Return a GenericContainer that is not started, such as `new RedisContainer("redis:7")`.',
      });
    }

    const moduleHook: (() => Promise<void>) | undefined = Object.getPrototypeOf(definition).beforeContainerCreated;
    definition['beforeContainerCreated'] = async () => {
      await moduleHook?.call(definition);
      throw endOfStart;
    };
    await definition.start().catch((thrown: unknown) => {
      if (thrown !== endOfStart) {
        throw asChaosError(thrown, 'cannot configure the Testcontainers container');
      }
    });

    const { Image = '', Cmd, Entrypoint, Env = [], User, WorkingDir, platform } = definition['createOpts'];
    const { PortBindings, ExtraHosts, NetworkMode, AutoRemove, ...hostConfig } = definition['hostConfig'];
    // Register any secrets in these settings, so that they are redacted from all output.
    noteContainer({ Env, Cmd });
    return new PodContainer(Image)
      .withCreateOptions({ Cmd, Entrypoint, User, WorkingDir, ...(platform && { platform }) })
      .withEnvironment(Object.fromEntries(Env.map(parseVariable)))
      .withHostConfig(hostConfig)
      .withCopyFilesToContainer(definition['filesToCopy'])
      .withCopyDirectoriesToContainer(definition['directoriesToCopy'])
      .withCopyContentToContainer(definition['contentsToCopy'])
      .withCopyArchivesToContainer(definition['archivesToCopy'] ?? []);
  }

  get createOptions(): Readonly<Docker.ContainerCreateOptions> {
    return this.createOpts;
  }

  /** The host folders, volumes and containers whose files this container can change. */
  get writableMounts(): string[] {
    const { Binds = [], VolumesFrom = [], Mounts = [] } = this.hostConfig;
    // These have the form `SOURCE:TARGET:OPTIONS` or `CONTAINER:OPTIONS`. A source may
    // begin with a drive, such as `C:\`.
    const binds = [...Binds, ...VolumesFrom].filter((bind) => !bind.split(':').at(-1)!.split(',').includes('ro'));
    const mounts = Mounts.filter(({ Source, ReadOnly }) => Source && !ReadOnly);
    return [...binds.map((bind) => bind.replace(/:[^\\].*/, '')), ...mounts.map(({ Source }) => Source)];
  }

  withCreateOptions(options: Docker.ContainerCreateOptions): this {
    Object.assign(this.createOpts, options);
    return this;
  }

  withHostConfig(hostConfig: Docker.HostConfig): this {
    Object.assign(this.hostConfig, hostConfig);
    return this;
  }

  /** Joins the network and PID namespaces of a running container. */
  withNamespacesOf(id: string): this {
    return this.withNetworkMode(`container:${id}`).withHostConfig({ PidMode: `container:${id}` });
  }

  /**
   * Creates the container, and calls `prepare` with its ID. Then starts it, unless `until` is
   * `created`. Resolves to what `prepare` did, without waiting for the program to be ready.
   */
  async run<T>(until: 'created' | 'started', prepare: (id: string) => Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    let prepared: T;
    this.#onCreated = async (id) => {
      prepared = await prepare(id);
      if (until === 'created') {
        resolve(prepared);
        // Leave `start` pending for ever. If it failed, testcontainers would remove the container.
        await new Promise(() => undefined);
      }
    };
    this.start().then(() => resolve(prepared), reject);
    return promise;
  }

  protected override containerCreated(id: string): Promise<void> {
    return this.#onCreated(id);
  }
}

/** Splits `NAME=value` at its first equals sign. */
function parseVariable(variable: string): [name: string, value: string] {
  const [name = '', ...rest] = variable.split('=');
  return [name, rest.join('=')];
}
