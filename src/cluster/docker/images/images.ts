// Finds or builds a cluster's images: the agent's, and one for each program of the system, from
// whichever kind of `ImageSource` it has. An image's tag is a hash of its inputs where possible, so
// a later run reuses it.
//
// The *base* image is the one on which raft-chaos builds its own images. Despite its name, the type
// `BaseImage` is used for all images. A *context* is the set of files that a build is given,
// including its Dockerfile.

import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type Docker from 'dockerode';
import { present } from '../../../base/assert.ts';
import { builtFolder, packageFolder } from '../../../base/real/package-folder.ts';
import type { ClusterInfo } from '../../../system/cluster-info.ts';
import type { SystemDefinition } from '../../../system/definition.ts';
import { dependenciesOf, programOf } from '../../../system/dependencies.ts';
import { noteImageSecrets } from '../../../system/env-files.ts';
import { existingNodesOf, type ImageSetup, type ImageSource, imageOf, upgradeImageOf } from '../../../system/image.ts';
import { type BaseImage, baseImage, ensureImage, findImage } from './base-image.ts';
import { type Build, buildImage } from './build.ts';
import { type BuildContext, contextDigest, listFiles, loadContext } from './build-context.ts';
import { condaInstaller, goInstaller, type Installer } from './installers.ts';
import { programContext, rethrowProgramFailure } from './program-context.ts';

/** The images for a cluster's containers. */
export interface PodImages {
  readonly base: BaseImage;
  /**
   * The image that the nodes run. Null if the system supplies its own container definitions or uses
   * existing containers.
   */
  readonly node: BaseImage | null;
  /**
   * The dependencies' images, by name. An entry is null if the dependency supplies its own
   * container definition or uses an existing container.
   */
  readonly dependencies: ReadonlyMap<string, BaseImage | null>;
  /** The image for upgrades. Same as `node` if the system defines none. */
  readonly upgrade: BaseImage | null;
  readonly agent: BaseImage;
}

export interface ImageOptions {
  readonly system: SystemDefinition;
  readonly systemOptions?: ClusterInfo['options'];
  readonly environment: NodeJS.ProcessEnv;
  /** Receives progress messages about slow steps, one line each. */
  readonly log: (line: string) => void;
}

/**
 * A system's `image` may be a function, which can block the process for minutes. So a progress
 * message is logged before its first call. This set holds the functions that have had theirs.
 */
const announcedImages = new WeakSet<object>();

/**
 * Finds or builds the agent and node images. Rejects with `not-built`, `no-base-image`, `no-image`
 * or `image-build-failed`.
 */
export async function podImages(docker: Docker, options: ImageOptions): Promise<PodImages> {
  const { environment, log } = options;
  const context = await agentContext();
  const base = await baseImage(docker, environment, log);
  const builder = new ImageBuilder(docker, base, options);

  const { name, image } = options.system;
  const upgradeTo = upgradeImageOf(options.system, options.systemOptions ?? {});
  // Machines with the same source, such as the instances of a dependency, share one build.
  const builds: { readonly source: ImageSource; readonly built: Promise<BaseImage | null> }[] = [];
  const imageFor = async (system: SystemDefinition): Promise<BaseImage | null> => {
    if (typeof system.image === 'function' && !announcedImages.has(system.image)) {
      announcedImages.add(system.image);
      log(`preparing the Docker image of ${system.name}; if it must be built, that can take minutes`);
    }
    const source = imageOf(system, options.systemOptions ?? {});
    if (source !== undefined) {
      const earlier = builds.find((build) => isDeepStrictEqual(build.source, source));
      const built = earlier?.built ?? builder.fromSource(system.name, source);
      builds.push({ source, built });
      return built;
    }
    const program = present(system.program, 'a system must have an image or a program');
    return builder
      .buildIfMissing(imageName(system.name), await programContext(program), { remedy: baseRemedy })
      .catch(rethrowProgramFailure);
  };

  // The builds run side by side.
  const node = imageFor(options.system);
  // Existing containers already have their images.
  const dependencyNames = existingNodesOf(options.system) ? [] : [...dependenciesOf(options.system).keys()];
  const dependencies = Promise.all(
    dependencyNames.map(
      async (dependency) => [dependency, await imageFor(programOf(options.system, dependency))] as const,
    ),
  );
  const upgrade =
    upgradeTo === undefined || isDeepStrictEqual(upgradeTo, image)
      ? node
      : builder.fromSource(`${name}-upgrade`, upgradeTo);
  const agent = builder.buildIfMissing('raft-chaos-agent', context, { remedy: baseRemedy });

  // Wait for all builds even if one fails, because the engine keeps running the others anyway.
  await Promise.allSettled([node, dependencies, upgrade, agent]);
  return {
    base,
    node: await node,
    upgrade: await upgrade,
    agent: await agent,
    dependencies: new Map(await dependencies),
  };
}

export const nodeImageFolder = join(packageFolder, 'node-image');

const helperFiles = ['machine-code', 'system-calls.txt', 'lib', 'disk-faults.pl', 'slow-links.pl', 'trace-signals.pl'];

function agentContext(): Promise<BuildContext> {
  return loadContext(join(nodeImageFolder, 'agent.Dockerfile'), {
    'package.json': join(nodeImageFolder, 'node-package.json'),
    'dist/base': join(builtFolder, 'base'),
    'dist/cluster/echoes.js': join(builtFolder, 'cluster', 'echoes.js'),
    'dist/cluster/agent': join(builtFolder, 'cluster', 'agent'),
    ...Object.fromEntries(helperFiles.map((name) => [name, join(nodeImageFolder, name)])),
  });
}

const baseRemedy =
  "The base image needs Node.js 26, and apt-get with access to Debian's mirrors. RAFT_CHAOS_BASE_IMAGE selects another.";
const setupRemedy = 'Check the packages and the `run` commands of `image` in the system definition.';

interface BuildSettings extends Pick<Build, 'dockerfile' | 'platform' | 'remedy'> {
  readonly buildArgs?: Build['buildArgs'];
  readonly createFiles?: () => ReturnType<typeof listFiles>;
}

class ImageBuilder {
  readonly #docker: Docker;
  readonly #base: BaseImage;
  readonly #log: (line: string) => void;
  /**
   * The platform of the user's own images. Images that raft-chaos defines use the platform of the
   * base image.
   */
  readonly #platform: string | undefined;

  constructor(docker: Docker, base: BaseImage, { log, environment }: ImageOptions) {
    this.#platform = environment['DOCKER_DEFAULT_PLATFORM'] || undefined;
    this.#docker = docker;
    this.#base = base;
    this.#log = log;
  }

  /** Pulls or builds an image. Resolves to null if the source describes containers instead. */
  async fromSource(systemName: string, image: ImageSource): Promise<BaseImage | null> {
    if (typeof image === 'string') {
      return ensureImage(this.#docker, image, this.#log, this.#platform);
    }
    noteImageSecrets(image);
    const name = imageName(systemName);
    if ('conda' in image) {
      return this.#installedImage(name, condaInstaller(image.conda, this.#base.architecture), image);
    }
    if ('go' in image) {
      return this.#installedImage(name, goInstaller(image.go, this.#base.architecture), image);
    }
    if ('container' in image || 'compose' in image || 'kubernetes' in image) {
      return null;
    }
    if (!('dockerfile' in image)) {
      const lines = 'packages' in image ? debianLines(image.packages) : ['RUN mkdir -p /data'];
      return this.buildIfMissing(name, await setupContext(lines, image), { remedy: setupRemedy });
    }

    const { dockerfile, context = dirname(dockerfile), buildArgs = {} } = image;
    const remedy = 'Correct the Dockerfile, or `context` and `buildArgs` of `image` in the system definition.';
    // The context is either a selection of files or the path of a folder.
    const files = typeof context === 'string' ? context : await loadContext(dockerfile, context);
    // A Dockerfile in `nodeImageFolder` is one of raft-chaos's own, so all its inputs are known.
    if (typeof files !== 'string' && dirname(dockerfile) === nodeImageFolder) {
      return this.buildIfMissing(name, files, { buildArgs, remedy: baseRemedy });
    }

    // Always build a user's Dockerfile, and rely on the engine's cache: only the engine knows if a
    // base image has changed. The tag keeps concurrent runs in other checkouts apart.
    const platform = this.#platform;
    const tag = await contextDigest(new Map(), JSON.stringify([process.cwd(), image, this.#base.id, platform]));
    const reference = `${name}:${tag}`;
    this.#log(`building the image ${reference} from ${dockerfile}`);
    return this.#build(reference, files, { buildArgs, remedy, dockerfile, platform });
  }

  /**
   * Builds an image unless it already exists. The tag is a hash of the base image, the context and
   * the build arguments. `createFiles` adds files that are slow to produce, such as installed
   * packages, and is called only if a build is needed. Those files are not hashed, so the hashed
   * inputs must determine their contents.
   */
  async buildIfMissing(name: string, context: BuildContext, settings: BuildSettings): Promise<BaseImage> {
    const { buildArgs, createFiles } = settings;
    const digest = await contextDigest(context, JSON.stringify([this.#base.id, buildArgs]));
    const reference = `${name}:${digest}`;
    const existing = await findImage(this.#docker, reference);
    if (existing !== null) {
      return existing;
    }

    const createdFiles = (await createFiles?.()) ?? [];
    const files = new Map([...createdFiles, ...context]);
    this.#log(`building the image ${reference} on ${this.#base.reference}; later runs reuse it`);
    return this.#build(reference, files, settings);
  }

  /** Builds an image from conda or Go packages, which are first installed in a local folder. */
  async #installedImage(name: string, installer: Installer, setup: ImageSetup): Promise<BaseImage> {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'raft-chaos-install-'));
    const createFiles = async () => {
      this.#log(installer.activity);
      await installer.install(folder.path);
      return listFiles(join(folder.path, 'installed'), 'installed');
    };
    const context = await setupContext([...installer.lines, 'RUN mkdir -p /data'], setup);
    return await this.buildIfMissing(name, context, { createFiles, remedy: setupRemedy });
  }

  async #build(reference: string, context: Build['context'], settings: BuildSettings): Promise<BaseImage> {
    const buildArgs = { BASE_IMAGE: this.#base.reference, ...settings.buildArgs };
    await buildImage(this.#docker, { ...settings, reference, context, buildArgs });
    return present(
      await findImage(this.#docker, reference, settings.platform),
      `the engine must have ${reference} after its build`,
    );
  }
}

function imageName(systemName: string): string {
  return `raft-chaos-${systemName.toLowerCase()}`;
}

function debianLines(packages: readonly string[]): readonly string[] {
  const install = `apt-get update && apt-get install -y --no-install-recommends ${packages.join(' ')}`;
  return ['ENV DEBIAN_FRONTEND=noninteractive', `RUN ${install} && rm -rf /var/lib/apt/lists/* && mkdir -p /data`];
}

/**
 * Creates a build context whose Dockerfile has `lines`, then copies the files, and then runs the
 * commands.
 */
async function setupContext(lines: readonly string[], { files = {}, run = [] }: ImageSetup): Promise<BuildContext> {
  const copies = Object.entries(files);
  const copied = await Promise.all(copies.map(([, source], index) => listFiles(source, `files/${index}`)));
  const additions = [
    ...copies.map(([target], index) => `COPY ${JSON.stringify([`files/${index}`, target])}`),
    ...run.map((command) => `RUN ${command}`),
  ];
  // biome-ignore lint/suspicious/noTemplateCurlyInString: Docker substitutes the build argument.
  const header = ['ARG BASE_IMAGE', 'FROM ${BASE_IMAGE}', 'LABEL raft-chaos.image=node', 'ENTRYPOINT []'];
  const dockerfile = [...header, ...lines, ...additions].join('\n');
  return new Map([...copied.flat(), ['Dockerfile', { text: `${dockerfile}\n` }]]);
}
