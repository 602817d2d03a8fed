// Disk faults need a container's program to start under the launcher (../launcher.ts), an
// entrypoint wrapper that lets the harness intercept system calls. The harness does not start
// Compose services, so it writes an override file, which the user applies.

import { createHash } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type Docker from 'dockerode';
import { present } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import { shellQuote } from '../../../base/escape.ts';
import { formatList } from '../../../base/format.ts';
import { requireInterception } from '../create-pods.ts';
import { type Labels, labelNames } from '../engine.ts';
import type { BaseImage } from '../images/base-image.ts';
import { launcherPath, withLauncher } from '../launcher.ts';
import { projectLabel, type ServiceContainer, serviceLabel } from './compose-project.ts';

const overrideName = 'raft-chaos.override.yml';
const launcherName = '.raft-chaos-launch';

/**
 * Says that Compose replicas, the containers of a scaled service, do not support disk faults. Each
 * container must share the PID namespace of its own sidecar, which handles its intercepted calls,
 * and docker-compose cannot give a separate sidecar to each replica.
 */
export function describeReplicaLimit(replicas: readonly ServiceContainer[]): string {
  return `the disk I/O of Compose replicas (${formatList(replicas.map(({ name }) => name))}) cannot be intercepted`;
}

/**
 * Resolves if all containers, except replicas, run under the current launcher. Otherwise writes the
 * override file that makes them do so into the project's directory, and rejects with
 * `needs-launcher` or `outdated-launcher` and the command that applies the file. Restarting is left
 * to the user, because it replaces the containers. Rejects with `cannot-launch` if the launcher
 * does not support the containers, and with `cannot-write` if the file cannot be written.
 */
export async function requireLauncher(
  docker: Docker,
  containers: readonly ServiceContainer[],
  agentImage: BaseImage,
  runLabels: Labels,
): Promise<void> {
  const nonReplicas = containers.filter(({ isReplica }) => !isReplica);
  if (nonReplicas.length === 0) {
    throw new ChaosError('cannot-launch', `cannot inject disk or power faults: ${describeReplicaLimit(containers)}`, {
      remedy: 'Define a separate service for each container that needs disk faults, or run without these nemeses.',
    });
  }

  // The override labels each container with a hash of the launcher and the agent's image. A
  // container needs a restart if that label is missing or differs from the current hash.
  const launches = await Promise.all(nonReplicas.map((container) => readLaunchConfig(docker, container)));
  const { launcher } = present(launches[0], 'at least one container must not be a replica');
  const version = createHash('sha256').update(agentImage.id).update(launcher).digest('hex').slice(0, 16);
  const outdated = nonReplicas.filter(({ labels }) => labels[labelNames.launcher] !== version);
  if (outdated.length === 0) {
    return;
  }

  // First check that the launcher works on this machine. If it does not, the override would keep
  // the services from starting.
  const first = present(outdated[0], 'at least one container must need a restart');
  await requireInterception(docker, { node: first.name, image: agentImage.reference, labels: runLabels });

  const { directory, command } = composeProject(first);
  const overridePath = join(directory, overrideName);
  const launcherFile = join(directory, launcherName);
  const restart = `${command} -f ${shellQuote(overridePath)} up -d`;
  const undo = `${command} up -d --remove-orphans`;
  const lines = [
    '# Written by raft-chaos. It wraps the entrypoints of services, so that runs can inject disk faults. Do not scale these services.',
    `# To apply it: ${restart}`,
    `# To undo it:  ${undo}`,
    'services:',
    ...launches.flatMap((launch) => overrideLines(launch, { version, launcherFile, image: agentImage.reference })),
  ];

  try {
    // Delete the old executable instead of overwriting it, so that running containers keep the
    // version that they have mounted.
    await rm(launcherFile, { force: true });
    await writeFile(launcherFile, launcher, { mode: 0o755 });
    await writeFile(overridePath, `${lines.join('\n')}\n`);
  } catch (cause) {
    throw new ChaosError('cannot-write', `cannot write ${overridePath}: ${(cause as Error).message}`, {
      remedy: 'The disk and power nemeses require this file. Run raft-chaos on the host that ran docker-compose.',
      cause,
    });
  }

  const names = formatList(outdated.map(({ name }) => name));
  // An outdated override gets its own error code. A user who applied it wants these faults, so the
  // run must not go on without them.
  const code = outdated.some(({ labels }) => labelNames.launcher in labels) ? 'outdated-launcher' : 'needs-launcher';
  throw new ChaosError(code, `disk and power faults require restarting ${names} with a new entrypoint`, {
    remedy: [
      'This recreates the containers, so only data in volumes is kept. Restart them, and run again:',
      restart,
      'To undo it afterwards:',
      undo,
    ].join('\n'),
  });
}

interface LaunchConfig {
  readonly service: string;
  /** The contents of the launcher's executable. */
  readonly launcher: Buffer;
  /** The service's original entrypoint, without the wrapper that intercepts system calls. */
  readonly entrypoint: readonly string[];
  /**
   * The image's default command, which Docker discards when the entrypoint is overridden. Null if
   * the Compose file sets another command.
   */
  readonly command: readonly string[] | null;
}

async function readLaunchConfig(docker: Docker, { id, labels }: ServiceContainer): Promise<LaunchConfig> {
  const { Image, Config } = await docker.getContainer(id).inspect();
  const entrypoint = [Config.Entrypoint ?? []].flat().filter((arg) => arg !== launcherPath);
  const settings = { Image, Entrypoint: entrypoint, Cmd: Config.Cmd };
  const { files } = await withLauncher(docker, settings, { disks: true, clocks: false, output: true });
  const { Cmd } = (await docker.getImage(Image).inspect()).Config;
  return {
    service: labels[serviceLabel] ?? '',
    launcher: present(files[launcherPath], 'the container files must include the entrypoint wrapper'),
    entrypoint,
    command: isDeepStrictEqual(Cmd, Config.Cmd) ? Cmd : null,
  };
}

/**
 * Returns the Compose override lines that intercept one service's system calls and add its sidecar
 * container (`agent/sidecar.ts`).
 */
function overrideLines(
  { service, entrypoint, command }: LaunchConfig,
  { version, launcherFile, image }: { readonly version: string; readonly launcherFile: string; readonly image: string },
): readonly string[] {
  const sidecar = `${service}-sidecar`;
  const serviceOverride = {
    entrypoint: [launcherPath, ...entrypoint],
    ...(command === null ? {} : { command }),
    pid: `service:${sidecar}`,
    volumes: [`${launcherFile}:${launcherPath}:ro`],
    labels: { [labelNames.launcher]: version },
  };
  const sidecarService = {
    image,
    entrypoint: ['node', '/app/dist/cluster/agent/sidecar.js'],
    init: true,
    cap_add: ['SYS_PTRACE'],
    network_mode: 'none',
  };

  return [...toYaml(service, serviceOverride), ...toYaml(sidecar, sidecarService)];
}

function toYaml(service: string, fields: object): string[] {
  const fieldLines = Object.entries(fields).map(([field, value]) => {
    // JSON is YAML too. Each `$` is doubled, or docker-compose would take it for a variable.
    const escaped = JSON.stringify(value).split('$').join('$$');
    return `    ${field}: ${escaped}`;
  });
  return [`  ${JSON.stringify(service)}:`, ...fieldLines];
}

/** The directory of a container's project, and the start of a docker-compose command for it. */
function composeProject({ labels }: ServiceContainer): { readonly directory: string; readonly command: string } {
  const directory = labels[`${projectLabel}.working_dir`] ?? process.cwd();
  const files = (labels[`${projectLabel}.config_files`] ?? 'docker-compose.yml').split(',');
  // Version 1 of docker-compose records the files as they were typed. They may thus be relative to
  // an unknown working directory. But the first file is in the project's directory, so the others
  // can be located from there.
  const directoryAsTyped = dirname(files[0]!);
  const paths = files.map((file) => (isAbsolute(file) ? file : resolve(directory, relative(directoryAsTyped, file))));
  const userFiles = paths.filter((path) => path !== join(directory, overrideName));
  const isPlugin = !(labels['com.docker.compose.version'] ?? '1.').startsWith('1.');
  const program = isPlugin ? ['docker', 'compose'] : ['docker-compose'];
  const args = [...program, '-p', labels[projectLabel] ?? '', ...userFiles.flatMap((path) => ['-f', path])];
  return { directory, command: args.map(shellQuote).join(' ') };
}
