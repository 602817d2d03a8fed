// Builds a Docker image, and explains the failure if there is one.
//
// A user's Dockerfile is built with the `docker` command if that is installed. All other builds go
// through the Docker engine's socket. The command is preferred because a build through the socket
// gives BuildKit no registry credentials. Such a build can use a private image only if a `FROM`
// line names it, because those images are pulled beforehand.

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { PassThrough } from 'node:stream';
import { promisify, stripVTControlCharacters } from 'node:util';
import type Docker from 'dockerode';
import { ChaosError } from '../../../base/errors.ts';
import { dockerProxies } from '../../../base/real/docker-address.ts';
import { engineMessage, followProgress } from '../engine.ts';
import { ensureImage } from './base-image.ts';
import { type BuildContext, contextArchive, folderArchive, posixPath } from './build-context.ts';

export interface Build {
  /** The name and tag of the image to build. */
  readonly reference: string;
  /** A selection of files, or the path of a folder. */
  readonly context: BuildContext | string;
  /** The path of the user's Dockerfile. Absent for the Dockerfiles of raft-chaos. */
  readonly dockerfile?: string | undefined;
  readonly buildArgs: Readonly<Record<string, string>>;
  readonly platform?: string | undefined;
  /** The remedy for a failure whose cause is not a well-known one. */
  readonly remedy: string;
}

/** Rejects with `image-build-failed`. */
export async function buildImage(docker: Docker, build: Build): Promise<void> {
  const usesCli = build.dockerfile !== undefined && (await hasDockerCli());
  try {
    await (usesCli ? buildWithCli(build) : buildWithSocket(docker, build));
  } catch (cause) {
    // A failed step may print the URL of a proxy, with its password.
    const message = engineMessage(cause).replace(/(:\/\/[^\s:/]*:)[^\s/]+@/g, '$1***@');
    throw new ChaosError('image-build-failed', `cannot build ${build.dockerfile ?? build.reference}: ${message}`, {
      remedy: remedies.find(([pattern]) => pattern.test(message))?.[1] ?? build.remedy,
      cause,
    });
  }
}

const remedies: readonly (readonly [RegExp, string])[] = [
  [
    /requires BuildKit|buildx component is missing/,
    "Install Docker's buildx plugin or, before Docker 23, set DOCKER_BUILDKIT=1.",
  ],
  [/no space left on device/i, "Free space on the engine's disk: `docker system df` shows what uses it."],
  [
    /no basic auth credentials|pull access denied|failed to authorize|error getting credentials|manifests.*401|no active session/,
    'Check the name of the base image, and log in to its registry with `docker login`. Unless a plain `FROM` names the image, the `docker` command must be installed.',
  ],
  [
    /exec format error|no match for platform|no matching manifest|match the specified platform/i,
    'Check DOCKER_DEFAULT_PLATFORM and `FROM --platform`: the base image must exist for that platform, and the engine must be able to run it.',
  ],
  [
    /Temporary failure resolving|Could not (resolve|connect to) |EAI_AGAIN/,
    'The build cannot reach the network. If that needs a proxy, check `proxies` in ~/.docker/config.json.',
  ],
];

const run = promisify(execFile);

/**
 * Whether the `docker` command can be used for builds. That is not so if the engine is Podman,
 * because an image built by Docker's buildx plugin would not end up in Podman's image store. Podman
 * understands BuildKit's Dockerfile syntax without the plugin.
 */
function hasDockerCli(): Promise<boolean> {
  return run('docker', ['version']).then(
    ({ stdout }) => !stdout.includes('Podman'),
    () => false,
  );
}

/** The variables that decide which `docker` command runs, and which engine and builder it uses. */
const cliVariables =
  /^(PATH|HOME|USERPROFILE|TMPDIR|SSH_AUTH_SOCK|(LD|DYLD|XDG|BUILDX|BUILDKIT)_.*|DOCKER_(HOST|CONTEXT|CONFIG|BUILDKIT|CERT_PATH|TLS|TLS_VERIFY|API_VERSION|DEFAULT_PLATFORM))$/i;

async function buildWithCli({ reference, context, dockerfile, buildArgs, platform }: Build): Promise<void> {
  // Every user of the machine can read a command line. For a build argument without a value,
  // `docker` takes the value from its environment.
  const hidden = Object.fromEntries(Object.entries(buildArgs).filter(([name]) => !cliVariables.test(name)));
  const args = [
    ...['build', '--force-rm', `--tag=${reference}`],
    ...(platform ? [`--platform=${platform}`] : []),
    ...Object.entries(buildArgs).map(([name, value]) => `--build-arg=${name in hidden ? name : `${name}=${value}`}`),
    ...(typeof context === 'string' ? [`--file=${dockerfile}`, context] : ['-']),
  ];
  // Use the engine's own builder. Other builders can neither read nor store the engine's images.
  const env = { ...process.env, ...hidden, BUILDX_BUILDER: 'default', BUILDKIT_PROGRESS: 'plain' };
  const running = run('docker', args, { env, maxBuffer: 2 ** 28 });

  await new Promise((resolve, reject) => {
    running.then(resolve, ({ stdout, stderr }) => reject(new Error(failedStep(`${stdout}${stderr}`))));
    const input = running.child.stdin?.on('error', () => undefined);
    if (input && typeof context !== 'string') {
      const abort = (error: Error): void => {
        running.child.kill();
        reject(error);
      };
      contextArchive(context).on('error', abort).pipe(input);
    }
  });
}

/** Returns what `docker build` has printed for the step that failed. */
function failedStep(output: string): string {
  const text = stripVTControlCharacters(output).replace(/^DEPRECATED: .*\n( +.*\n)*/m, '');
  // With the classic builder, the failed step is the last one. BuildKit interleaves steps, but
  // prefixes each line with its step's number.
  const [lastStep = ''] = text.split(/^Step \d+\/\d+ : /m).slice(-1);
  const prefix = /^#\d+ (?=ERROR)/m.exec(text)?.[0];
  const isRelevant = (line: string) => (prefix ? line.startsWith(prefix) : !/^(#\d+ | --->|-*\s*$)/.test(line));
  return lastStep
    .split(/[\r\n]/)
    .filter(isRelevant)
    .slice(-20)
    .join('\n');
}

/** Chooses the builder as `docker build` does. */
async function usesBuildKit(docker: Docker): Promise<boolean> {
  const setting = process.env['DOCKER_BUILDKIT'];
  return setting ? /^(1|t)/i.test(setting) : Number.parseInt((await docker.version()).Version, 10) >= 23;
}

async function buildWithSocket(docker: Docker, build: Build): Promise<void> {
  const { reference, context, dockerfile, buildArgs, platform } = build;
  const pathInContext = dockerfile && typeof context === 'string' ? posixPath(context, dockerfile) : 'Dockerfile';
  if (pathInContext.startsWith('../')) {
    throw new Error(`it is outside of the context ${context}, which needs the \`docker\` command`);
  }

  const options = {
    t: reference,
    dockerfile: pathInContext,
    buildargs: { ...dockerProxies(), ...buildArgs },
    // Version 2 is BuildKit, and version 1 is the classic builder.
    version: dockerfile !== undefined && (await usesBuildKit(docker)) ? '2' : '1',
    platform: platform ?? '',
    forcerm: true,
  } as const;
  if (dockerfile !== undefined) {
    await pullBaseImages(docker, await readFile(dockerfile, 'utf8'), build);
  }
  const archive = typeof context === 'string' ? folderArchive(context, pathInContext) : contextArchive(context);
  await buildArchive(docker, archive, options);
}

/** Ignores failures, because the build reports them if it needs the image. */
async function pullBaseImages(docker: Docker, dockerfileText: string, { buildArgs, platform }: Build): Promise<void> {
  for (const [, name = ''] of dockerfileText.matchAll(/^\s*FROM\s+([^-\s]\S*)/gim)) {
    const reference = name.replace(/\$\{?(\w+)\}?/g, (variable, arg: string) => buildArgs[arg] ?? variable);
    // A name without a slash is that of an official image, or of an earlier build stage. Neither
    // needs credentials.
    if (reference.includes('/')) {
      await ensureImage(docker, reference, () => {}, platform).catch(() => undefined);
    }
  }
}

/** Builds an image from a tar archive. Rejects with the engine's error, or with the archive's. */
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
