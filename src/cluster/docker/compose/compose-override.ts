import { createHash } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type Docker from 'dockerode';
import { present } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import { shellWord } from '../../../base/shown-text.ts';
import { enumeration } from '../../../checker/verdict.ts';
import { labelNames } from '../engine.ts';
import type { BaseImage } from '../images/base-image.ts';
import { launched, launcherPath } from '../launcher.ts';
import { projectLabel, type ServiceContainer, serviceLabel } from './compose-project.ts';

const overrideName = 'raft-chaos.override.yml';
const launcherName = '.raft-chaos-launch';

/** Says why the disks of these containers cannot be hurt. A keeper has one PID namespace, and docker-compose cannot give one to each replica. */
export function whyNoDisks(replicas: readonly ServiceContainer[]): string {
  return `${enumeration(replicas.map(({ name }) => name))} cannot run under the launcher, because they are replicas`;
}

/**
 * Resolves if all containers, except replicas, run under the current launcher. Otherwise writes the override file that makes them do so into the
 * project's directory, and rejects with `needs-launcher` and the command that applies it. Restarting is left to the user, because it replaces the
 * containers. Rejects with `cannot-launch` if the launcher does not suit them, or the file cannot be written.
 */
export async function requireLauncher(
  docker: Docker,
  containers: readonly ServiceContainer[],
  agentImage: BaseImage,
): Promise<void> {
  const single = containers.filter(({ isReplica }) => !isReplica);
  if (single.length === 0) {
    throw new ChaosError(
      'cannot-launch',
      `the nemeses disk and power cannot hurt this system: ${whyNoDisks(containers)}`,
      {
        remedy: 'Make a service of each container whose disk matters, or leave out these nemeses.',
      },
    );
  }
  const launches = await Promise.all(single.map((container) => launchOf(docker, container)));
  const { launcher } = present(launches[0], 'some container takes the launcher');
  const version = createHash('sha256').update(agentImage.id).update(launcher).digest('hex').slice(0, 16);
  const lacking = single.filter(({ labels }) => labels[labelNames.launcher] !== version);
  if (lacking.length === 0) return;

  const { directory, command } = projectOf(present(lacking[0], 'some container lacks the launcher'));
  const [overridePath, launcherFile] = [join(directory, overrideName), join(directory, launcherName)];
  const [restart, undo] = [`${command} -f ${shellWord(overridePath)} up -d`, `${command} up -d --remove-orphans`];
  const lines = [
    '# Written by raft-chaos. It starts services under a launcher, so that runs can hurt their disks. Do not scale these services.',
    `# To apply it: ${restart}`,
    `# To undo it:  ${undo}`,
    'services:',
    ...launches.flatMap((launch) => servicesOf(launch, { version, launcherFile, image: agentImage.reference })),
  ];
  try {
    // Running containers keep the file that they have mounted.
    await rm(launcherFile, { force: true });
    await writeFile(launcherFile, launcher, { mode: 0o755 });
    await writeFile(overridePath, `${lines.join('\n')}\n`);
  } catch (cause) {
    throw new ChaosError('cannot-launch', `${overridePath} cannot be written: ${(cause as Error).message}`, {
      remedy: 'The nemeses disk and power need it. Run raft-chaos where docker-compose was run, or leave them out.',
      cause,
    });
  }
  const names = enumeration(lacking.map(({ name }) => name));
  throw new ChaosError('needs-launcher', `the nemeses disk and power need a restart of ${names} with the launcher`, {
    remedy: `This replaces the containers, so only data in volumes stays. Restart them, and run again:\n${restart}\nTo undo it afterwards:\n${undo}`,
  });
}

interface Launch {
  readonly service: string;
  readonly launcher: Buffer;
  /** The entrypoint without the launcher. */
  readonly entrypoint: readonly string[];
  /** The image's own command, which a new entrypoint discards. Null if the project gives another. */
  readonly command: readonly string[] | null;
}

async function launchOf(docker: Docker, { id, labels }: ServiceContainer): Promise<Launch> {
  const { Image, Config } = await docker.getContainer(id).inspect();
  const entrypoint = [Config.Entrypoint ?? []].flat().filter((word) => word !== launcherPath);
  const settings = { Image, Entrypoint: entrypoint, Cmd: Config.Cmd };
  const { files } = await launched(docker, settings, undefined, { disks: true, clocks: false });
  const { Cmd } = (await docker.getImage(Image).inspect()).Config;
  return {
    service: labels[serviceLabel] ?? '',
    launcher: present(files[launcherPath], 'a launched container has the launcher'),
    entrypoint,
    command: isDeepStrictEqual(Cmd, Config.Cmd) ? Cmd : null,
  };
}

/** The lines that change one service and add its keeper (`agent/keeper.ts`). */
function servicesOf(
  { service, entrypoint, command }: Launch,
  { version, launcherFile, image }: { readonly version: string; readonly launcherFile: string; readonly image: string },
): readonly string[] {
  const keeper = `${service}-keeper`;
  const changed = {
    entrypoint: [launcherPath, ...entrypoint],
    ...(command === null ? {} : { command }),
    pid: `service:${keeper}`,
    volumes: [`${launcherFile}:${launcherPath}:ro`],
    labels: { [labelNames.launcher]: version },
  };
  const added = {
    image,
    entrypoint: ['node', '/app/dist/cluster/docker/agent/keeper.js'],
    init: true,
    cap_add: ['SYS_PTRACE'],
    network_mode: 'none',
  };
  // JSON is YAML too. In both, docker-compose would take `$` for the start of a variable.
  const linesOf = (name: string, fields: object): string[] => [
    `  ${JSON.stringify(name)}:`,
    ...Object.entries(fields).map(([field, value]) => `    ${field}: ${JSON.stringify(value).split('$').join('$$')}`),
  ];
  return [...linesOf(service, changed), ...linesOf(keeper, added)];
}

/** The directory of a container's project, and the start of a docker-compose command for it. */
function projectOf({ labels }: ServiceContainer): { readonly directory: string; readonly command: string } {
  const directory = labels[`${projectLabel}.working_dir`] ?? process.cwd();
  const files = (labels[`${projectLabel}.config_files`] ?? 'docker-compose.yml').split(',');
  // Version 1 of docker-compose records the files as they were typed. The first one is in the project's directory.
  const paths = files.map((file) =>
    isAbsolute(file) ? file : resolve(directory, relative(dirname(files[0] ?? ''), file)),
  );
  const own = paths.filter((path) => path !== join(directory, overrideName));
  const words = ['docker-compose', '-p', labels[projectLabel] ?? '', ...own.flatMap((path) => ['-f', path])];
  return { directory, command: words.map(shellWord).join(' ') };
}
