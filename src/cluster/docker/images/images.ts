// Finds or builds a cluster's images: the agent's, and one for each program of the system, from
// whichever kind of `ImageSource` it has. An image's tag is a hash of its inputs where possible, so
// a later run reuses it.
//
// Built images start from one *base* image, although the type `BaseImage` describes any image. A
// *context* is the set of files that a build is given, including its Dockerfile.

import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type Docker from 'dockerode';
import { present } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import { builtFolder } from '../../../base/real/package-folder.ts';
import type { ClusterInfo } from '../../../system/cluster-info.ts';
import type { SystemDefinition } from '../../../system/definition.ts';
import { dependenciesOf, programOf } from '../../../system/dependencies.ts';
import { existingNodesOf, type ImageSetup, type ImageSource, imageOf, upgradeImageOf } from '../../../system/image.ts';
import { engineMessage, followProgress } from '../engine.ts';
import { type BaseImage, baseImage, ensureImage, findImage } from './base-image.ts';
import { type BuildContext, contextArchive, contextDigest, listFiles, loadContext } from './build-context.ts';
import { condaInstaller, goInstaller, type Installer } from './installers.ts';
import { programContext } from './program-context.ts';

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
 * Finds or builds the agent and node images. Rejects with `not-built`, `no-base-image`, `no-image`
 * or `image-build-failed`.
 */
export async function podImages(docker: Docker, options: ImageOptions): Promise<PodImages> {
  const { environment, log } = options;
  const context = await agentContext();
  const base = await baseImage(docker, environment, log);
  const builder = new ImageBuilder(docker, base, log);

  const { name, image } = options.system;
  const upgradeTo = upgradeImageOf(options.system, options.systemOptions ?? {});
  const imageFor = async (system: SystemDefinition): Promise<BaseImage | null> => {
    const source = imageOf(system, options.systemOptions ?? {});
    if (source !== undefined) {
      return builder.fromSource(system.name, source);
    }
    const program = present(system.program, 'a system must have an image or a program');
    return builder.buildIfMissing(imageName(system.name), await programContext(program));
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
  const agent = builder.buildIfMissing('raft-chaos-agent', context);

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

export const nodeImageFolder = join(dirname(builtFolder), 'node-image');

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

interface Build {
  /** The path of the Dockerfile in the build context. */
  readonly dockerfile: string;
  readonly buildArgs: Readonly<Record<string, string>>;
}

interface BuildExtras {
  readonly buildArgs?: Build['buildArgs'];
  readonly createFiles?: () => ReturnType<typeof listFiles>;
}

class ImageBuilder {
  readonly #docker: Docker;
  readonly #base: BaseImage;
  readonly #log: (line: string) => void;

  constructor(docker: Docker, base: BaseImage, log: (line: string) => void) {
    this.#docker = docker;
    this.#base = base;
    this.#log = log;
  }

  /** Pulls or builds an image. Resolves to null if the source describes containers instead. */
  async fromSource(systemName: string, image: ImageSource): Promise<BaseImage | null> {
    if (typeof image === 'string') {
      return ensureImage(this.#docker, image, this.#log);
    }
    const name = imageName(systemName);
    if ('conda' in image) {
      return this.#installedImage(name, condaInstaller(image.conda), image);
    }
    if ('go' in image) {
      return this.#installedImage(name, goInstaller(image.go), image);
    }
    if ('container' in image || 'compose' in image || 'kubernetes' in image) {
      return null;
    }
    if (!('dockerfile' in image)) {
      const lines = 'packages' in image ? debianLines(image.packages) : ['RUN mkdir -p /data'];
      return this.buildIfMissing(name, await setupContext(lines, image));
    }

    const { dockerfile, context = dirname(dockerfile), buildArgs = {} } = image;
    // The context is either a selection of files or the path of a folder.
    if (typeof context !== 'string') {
      return this.buildIfMissing(name, await loadContext(dockerfile, context), { buildArgs });
    }
    // Always ask the engine to build this image, and rely on its build cache. Hashing the build
    // context to detect changes would not work here, because only the engine knows which files
    // .dockerignore excludes.
    const reference = `${name}:latest`;
    const source = { context, src: await readdir(context) };
    this.#log(`building the image ${reference} from ${dockerfile}`);
    await this.#build(reference, source, { dockerfile: relative(context, dockerfile), buildArgs });
    return ensureImage(this.#docker, reference, this.#log);
  }

  /**
   * Builds an image unless it already exists. The tag is a hash of all the build inputs, so an
   * existing image is never stale. The files from `createFiles` must follow from the other inputs.
   * They are not hashed, so an existing image is found without creating them first.
   */
  async buildIfMissing(
    name: string,
    context: BuildContext,
    { buildArgs = {}, createFiles }: BuildExtras = {},
  ): Promise<BaseImage> {
    const digest = await contextDigest(context, JSON.stringify([this.#base.id, buildArgs]));
    const reference = `${name}:${digest}`;
    const existing = await findImage(this.#docker, reference);
    if (existing !== null) {
      return existing;
    }

    const createdFiles = (await createFiles?.()) ?? [];
    const files = new Map([...createdFiles, ...context]);
    this.#log(`building the image ${reference} on ${this.#base.reference}; later runs reuse it`);
    await this.#build(reference, contextArchive(files), { dockerfile: 'Dockerfile', buildArgs });
    return ensureImage(this.#docker, reference, this.#log);
  }

  async #installedImage(name: string, installer: Installer, setup: ImageSetup): Promise<BaseImage> {
    const folder = await mkdtemp(join(tmpdir(), 'raft-chaos-install-'));
    const createFiles = async () => {
      this.#log(installer.activity);
      await installer.install(folder);
      return listFiles(join(folder, 'installed'), 'installed');
    };
    try {
      const context = await setupContext([...installer.lines, 'RUN mkdir -p /data'], setup);
      return await this.buildIfMissing(name, context, { createFiles });
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  async #build(
    reference: string,
    source: NodeJS.ReadableStream | Docker.ImageBuildContext,
    { dockerfile, buildArgs }: Build,
  ): Promise<void> {
    const settings = {
      t: reference,
      dockerfile,
      buildargs: { BASE_IMAGE: this.#base.reference, ...buildArgs },
      forcerm: true,
    };
    try {
      await followProgress(this.#docker, await this.#docker.buildImage(source, settings));
    } catch (cause) {
      throw new ChaosError('image-build-failed', `${reference}: ${engineMessage(cause)}`, {
        remedy:
          'Check `image` in the system definition. If RAFT_CHAOS_BASE_IMAGE is set, that image needs Node.js and apt-get.',
        cause,
      });
    }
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
