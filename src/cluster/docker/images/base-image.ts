import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdtempDisposable, realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join, resolve as resolvePath } from 'node:path';
import type Docker from 'dockerode';
import { asChaosError, ChaosError } from '../../../base/errors.ts';
import { engineMessage, followProgress, inspectImage, nullIfNotFound } from '../engine.ts';
import { pullImage } from './pull.ts';

/**
 * The image that all other images are built from. It must contain Node.js. For the agent, it must
 * also contain nft and iptables, or apt-get to install them.
 */
export interface BaseImage {
  readonly reference: string;
  readonly id: string;
  /** Such as `amd64` or `arm64`. */
  readonly architecture: string;
  /** The platform that the user chose, if any. Its containers must name it too. */
  readonly platform?: string | undefined;
}

/**
 * Returns the image named by RAFT_CHAOS_BASE_IMAGE, if that is set, pulling it if necessary.
 * Otherwise uses the first of these that works:
 * 1. The default image or an earlier local build, if the engine already has one. No registry is
 *    contacted.
 * 2. The default image, pulled from a registry.
 * 3. A new image, built locally from Debian packages.
 *
 * Rejects with `no-base-image` on failure.
 */
export async function baseImage(
  docker: Docker,
  environment: NodeJS.ProcessEnv,
  log: (line: string) => void,
): Promise<BaseImage> {
  const configured = environment['RAFT_CHAOS_BASE_IMAGE'];
  if (configured) {
    return ensureImage(docker, configured, log).catch((cause: unknown) => {
      throw new ChaosError('no-base-image', asChaosError(cause, configured).message, {
        remedy: 'correct or unset RAFT_CHAOS_BASE_IMAGE, or load the image into the engine with `docker load`',
        cause,
      });
    });
  }

  const localReference = localBaseReference();
  // Use a cached image only if it has the engine's architecture. The user may have pulled the
  // default image for another platform, on which the agent cannot work.
  const { Arch } = await docker.version();
  const candidates = [await findImage(docker, defaultBase), await findImage(docker, localReference)];
  const cached = candidates.find((image) => image?.architecture === Arch);
  if (cached) {
    return cached;
  }

  log(`pulling the base image ${defaultBase}; later runs reuse it`);
  const pullFailure = await pull(docker, defaultBase);
  if (pullFailure === null) {
    return requireImage(docker, defaultBase);
  }

  log(`cannot pull ${defaultBase} (${pullFailure}): building a base image with mmdebstrap, which can take minutes`);
  await buildBaseImage(docker, localReference).catch((thrown: unknown) => {
    throw noBaseImageError(asChaosError(thrown, 'mmdebstrap').message, pullFailure);
  });
  return requireImage(docker, localReference);
}

/**
 * Finds an image in the engine, or pulls it from a registry. Rejects with `no-image` if both fail.
 */
export async function ensureImage(
  docker: Docker,
  reference: string,
  log: (line: string) => void,
  platform?: string,
): Promise<BaseImage> {
  const cached = await findImage(docker, reference, platform);
  const architecture = platform?.split('/')[1];
  if (cached !== null && (architecture === undefined || architecture === cached.architecture)) {
    return cached;
  }

  log(`pulling the image ${reference}`);
  const pullFailure = await pull(docker, reference, platform);
  if (pullFailure === null) {
    return requireImage(docker, reference, platform);
  }
  const wanted = platform === undefined ? reference : `${reference} for ${platform}`;
  throw new ChaosError('no-image', `image ${wanted} not found locally, and pull failed: ${pullFailure}`, {
    remedy: /no match(ing manifest)? for/.test(pullFailure)
      ? 'Set DOCKER_DEFAULT_PLATFORM to a platform that the image has, such as linux/amd64.'
      : 'Check the image name and access to the registry (`docker login`), or load the image with `docker load`.',
  });
}

/** Looks up an image in the engine by name. Resolves to null if it is not there. */
export async function findImage(docker: Docker, reference: string, platform?: string): Promise<BaseImage | null> {
  const image = await nullIfNotFound(inspectImage(docker, reference, platform));
  return image && { reference, id: image.Id, architecture: image.Architecture, platform };
}

const suite = 'bookworm';
/**
 * The default image has this machine's major version of Node.js, because the user's program was
 * written and its packages were installed for that version.
 */
const defaultBase = `node:${Number.parseInt(process.versions.node, 10)}-${suite}-slim`;
/**
 * The Debian packages in the base image. Node.js needs the two libraries, and the agent needs the
 * others. The agent also needs Perl, which every Debian system has.
 */
const packages = ['libatomic1', 'libstdc++6', 'nftables', 'iptables', 'iproute2'];

function localBaseReference(): string {
  const recipe = JSON.stringify([suite, packages, process.version, process.arch]);
  return `raft-chaos-base:${createHash('sha256').update(recipe).digest('hex').slice(0, 16)}`;
}

async function requireImage(docker: Docker, reference: string, platform?: string): Promise<BaseImage> {
  const image = await findImage(docker, reference, platform);
  if (image === null) {
    throw new ChaosError('no-base-image', `the image ${reference} has disappeared from the Docker engine`);
  }
  return image;
}

/** Resolves to null on success, and otherwise to the reason for the failure. */
function pull(docker: Docker, reference: string, platform?: string): Promise<string | null> {
  return pullImage(docker, reference, platform).then(() => null, engineMessage);
}

/** Builds a minimal Debian image with this machine's Node.js binary. Takes about 20 seconds. */
async function buildBaseImage(docker: Docker, reference: string): Promise<void> {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'raft-chaos-base-'));
  const archive = join(directory.path, 'base.tar');
  const { sharedObjects } = process.report.getReport() as { readonly sharedObjects: readonly string[] };
  await run('mmdebstrap', [
    '--quiet',
    '--variant=minbase',
    `--include=${packages.join(',')}`,
    ...nodeHooks(await realpath(process.execPath), sharedObjects).map((hook) => `--customize-hook=${hook}`),
    // Check that the Node.js binary can load its libraries, so that a problem fails the build
    // rather than every node later on.
    '--customize-hook=chroot "$1" node --version >/dev/null',
    suite,
    archive,
  ]);

  const [repository, tag] = reference.split(':') as [string, string];
  const progress = await docker.importImage(createReadStream(archive) as unknown as string, {
    repo: repository,
    tag,
    changes: 'LABEL raft-chaos.image=base',
  });
  await followProgress(docker, progress);
}

/**
 * Returns the commands with which mmdebstrap, Debian's tool for building a root file system, copies
 * a Node.js binary into the image. `$1` is the image's root. `libraries` lists the paths of the
 * binary's shared libraries. Some builds of Node.js, such as conda-forge's, bring their own
 * libraries in `../lib`. Such a build goes into /opt/node, so that other programs keep using
 * Debian's libraries.
 */
export function nodeHooks(node: string, libraries: readonly string[]): readonly string[] {
  const bundledLibraries = libraries.filter((path) => resolvePath(path, '..') === resolvePath(node, '../../lib'));
  const folder = bundledLibraries.length === 0 ? '/usr/local' : '/opt/node';
  return [
    `mkdir -p "$1${folder}/bin" "$1${folder}/lib"`,
    `upload '${node}' ${folder}/bin/node`,
    `chmod 755 "$1${folder}/bin/node"`,
    ...bundledLibraries.map((path) => `upload '${path}' ${folder}/lib/${basename(path)}`),
    ...(bundledLibraries.length === 0 ? [] : [`ln -s ${folder}/bin/node "$1/usr/local/bin/node"`]),
  ];
}

function run(command: string, args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    let stderrTail = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderrTail = (stderrTail + text).slice(-2000);
    });
    child.on('error', reject);
    child.on('close', (status) => {
      const lastLines = stderrTail.trim().split('\n').slice(-3).join('; ');
      if (status === 0) {
        resolve();
      } else {
        reject(new Error(`${command} exited with code ${status}: ${lastLines}`));
      }
    });
  });
}

function noBaseImageError(failure: string, pullFailure: string): ChaosError {
  const message = `no base image: failed to pull ${defaultBase} (${pullFailure}) and to build one (${failure})`;
  return new ChaosError('no-base-image', message, {
    remedy:
      'give Docker access to a registry; or install mmdebstrap (apt-get install mmdebstrap) if a Debian mirror is ' +
      `reachable; or load ${defaultBase} with \`docker load\`; or set RAFT_CHAOS_BASE_IMAGE to an image with Node.js 26`,
  });
}
