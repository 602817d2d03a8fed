import { existsSync, readFileSync, readlinkSync } from 'node:fs';
import { homedir, hostname } from 'node:os';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import type Docker from 'dockerode';
import { ChaosError } from '../../base/errors.ts';
import { patientTimeout } from '../../base/real/patience.ts';
import { parseStat } from './agent/process-stat.ts';

export interface Engine {
  readonly docker: Docker;
  readonly version: string;
  readonly apiVersion: string;
  readonly kernel: string;
  /** The engine's address, in DOCKER_HOST format. */
  readonly address: string;
  /** The setting that selects the parent cgroup for the run's containers. Empty to use the engine's default. */
  readonly share: { readonly CgroupParent?: string };
}

/** The engines that the nodes are spread across. The cluster's network is created on the first one. */
export type Engines = readonly [Engine, ...Engine[]];

/** The engine that runs the node with this index. */
export function engineOf(engines: Engines, place: number): Engine {
  return engines[place % engines.length] ?? engines[0];
}

/**
 * Connects to the engines at these addresses, or to the default engine if none are given. Rejects with the same errors as `connectEngine`. Also
 * rejects with `unsuitable-engine` if there are several engines and they do not form a Docker Swarm managed by the first.
 */
export async function connectEngines([first, ...others]: readonly string[]): Promise<Engines> {
  const engines = await Promise.all([
    connectEngine(first),
    ...others.map((address) => connectEngine(address)),
  ] as const);
  if (others.length > 0) await requireSwarm(engines);
  return engines;
}

interface EngineInfo {
  readonly ID: string;
  /**
   * The machine's hostname. It helps to detect an engine that is listed twice. The engine ID alone is not enough, because cloned virtual machines
   * share it.
   */
  readonly Name: string;
  readonly Swarm?: { readonly NodeID?: string; readonly ControlAvailable?: boolean };
  readonly CgroupDriver?: string;
  readonly SecurityOptions?: readonly string[] | null;
}

/**
 * Chooses the parent cgroup for a run's containers. Without systemd, the engine puts all containers under one cgroup, so together they get only the
 * CPU share of one ordinary process. To give each container its own share, they are placed directly under the root cgroup instead. Rootless engines
 * keep their default.
 */
function ownShare({ CgroupDriver, SecurityOptions }: EngineInfo): Engine['share'] {
  const isRootless = SecurityOptions?.some((option) => option.includes('rootless')) === true;
  return CgroupDriver === 'cgroupfs' && !isRootless ? { CgroupParent: '/' } : {};
}

async function requireSwarm(engines: Engines): Promise<void> {
  const [first] = engines;
  const answer = <T>({ address }: Engine, answering: Promise<T>): Promise<T> =>
    withinMs(answerMs, answering).catch((cause: unknown) => {
      throw noEngine(address, cause);
    });
  const infos: EngineInfo[] = await Promise.all(engines.map((engine) => answer(engine, engine.docker.info())));
  const unsuitable = (found: string, remedy: string) => new ChaosError('unsuitable-engine', found, { remedy });
  const addresses = new Map<string, string>();
  for (const [place, { ID, Name, Swarm }] of infos.entries()) {
    const { address } = engineOf(engines, place);
    const identity = JSON.stringify([ID, Name, Swarm?.NodeID]);
    const same = addresses.get(identity);
    if (same !== undefined)
      throw unsuitable(`${same} and ${address} are the same Docker engine`, 'Name each engine once.');
    addresses.set(identity, address);
  }
  if (infos[0]?.Swarm?.ControlAvailable !== true) {
    throw unsuitable(
      `the Docker engine at ${first.address} manages no Docker Swarm`,
      'Name a manager first, or make the engine one with `docker swarm init`.',
    );
  }
  const members: readonly { readonly ID: string }[] = await answer(first, first.docker.listNodes());
  const stranger = infos.findIndex(({ Swarm }) => members.every(({ ID }) => ID !== Swarm?.NodeID));
  if (stranger < 0) return;
  throw unsuitable(
    `the Docker engine at ${engineOf(engines, stranger).address} is not in the Docker Swarm of ${first.address}`,
    'Run there what `docker swarm join-token worker` prints on the first machine.',
  );
}

/**
 * Connects to the engine at `address` and waits for it to respond. The address defaults to DOCKER_HOST or one of the standard sockets. Rejects with
 * `no-engine`, or with `unsuitable-engine` if the engine does not run Linux containers.
 */
export async function connectEngine(address = engineAddress()): Promise<Engine> {
  try {
    const { default: Dockerode } = await import('dockerode');
    const docker = atAddress(address, () => new Dockerode());
    const [version, info] = await withinMs(answerMs, Promise.all([docker.version(), docker.info()]));
    if (version.Os !== 'linux') {
      throw new ChaosError('unsuitable-engine', `the Docker engine at ${address} runs ${version.Os} containers`, {
        remedy: 'switch the engine to Linux containers',
      });
    }
    const { Version, ApiVersion, KernelVersion } = version;
    const share = ownShare(info as EngineInfo);
    return { docker, version: Version, apiVersion: ApiVersion, kernel: KernelVersion ?? 'unknown', address, share };
  } catch (thrown) {
    if (thrown instanceof ChaosError) throw thrown;
    throw noEngine(address, thrown);
  }
}

/**
 * Calls `make` to create a dockerode client, with DOCKER_HOST temporarily set to `address`. dockerode can parse any engine address, including
 * `ssh://`, but only when it reads the address from that variable.
 */
function atAddress<Client>(address: string, make: () => Client): Client {
  const { DOCKER_HOST: former } = process.env;
  process.env['DOCKER_HOST'] = address;
  try {
    return make();
  } finally {
    if (former === undefined) delete process.env['DOCKER_HOST'];
    else process.env['DOCKER_HOST'] = former;
  }
}

/** The engine's error message, without the prefix `(HTTP code 403) unexpected - `. */
export function engineMessage(thrown: unknown): string {
  const text = thrown instanceof Error ? thrown.message : String(thrown);
  return text.replace(/^\(HTTP code \d+\)[^-]*- /, '').trim();
}

/** Returns the HTTP status of an error response from the engine, or null for any other error. */
export function engineStatus(thrown: unknown): number | null {
  const status = (thrown as { statusCode?: unknown } | null)?.statusCode;
  return typeof status === 'number' ? status : null;
}

/**
 * Waits for the engine to finish a pull, import or build. The engine reports failures in its progress stream, not in the HTTP status. On failure,
 * rejects with the reported error and the last lines of output.
 */
export function workDone(docker: Docker, report: NodeJS.ReadableStream): Promise<void> {
  return new Promise((resolve, reject) => {
    docker.modem.followProgress(report, (failure, lines: readonly { error?: string; stream?: string }[]) => {
      const error = failure?.message ?? lines.find((line) => line.error !== undefined)?.error;
      if (error === undefined) return resolve();
      const printed = stripVTControlCharacters(lines.map((line) => line.stream ?? '').join(''));
      // A build stops at the step that fails, so keep only the last step's output. Keep several lines of it, because in a shell pipeline the real
      // error may be followed by output from later programs.
      const [lastStep = ''] = printed.split(/^Step \d+\/\d+ : /m).slice(-1);
      const tail = lastStep.trim().split(/\s*\n/).slice(-8).join('; ');
      reject(new Error(tail === '' ? error : `${error} (${tail})`));
    });
  });
}

/** Configures testcontainers so that it does not run an extra image to discover the host's address. */
export function prepareTestcontainers(): void {
  process.env['TESTCONTAINERS_HOST_OVERRIDE'] ??= 'localhost';
}

const answerMs = 5_000;

/** Finds the engine's address. Also stores it in DOCKER_HOST, so that dockerode and testcontainers use the same engine. */
function engineAddress(): string {
  const asked = process.env['DOCKER_HOST'];
  if (asked !== undefined && asked !== '') return asked;
  const runtimeDirectory = process.env['XDG_RUNTIME_DIR'];
  const sockets = [
    '/var/run/docker.sock',
    ...(runtimeDirectory === undefined ? [] : [join(runtimeDirectory, 'docker.sock')]),
    join(homedir(), '.docker', 'run', 'docker.sock'),
  ];
  const found = sockets.find((socket) => existsSync(socket));
  const address = `unix://${found ?? sockets[0]}`;
  if (found !== undefined) process.env['DOCKER_HOST'] = address;
  return address;
}

function noEngine(address: string, cause: unknown): ChaosError {
  const code = (cause as { code?: unknown } | null)?.code;
  if (code === 'EACCES') {
    return new ChaosError('no-engine', `this user may not speak to the Docker engine at ${address}`, {
      remedy: 'run as root, or join the group that owns the socket (usermod -aG docker USER, then log in again)',
      cause,
    });
  }
  return new ChaosError('no-engine', `no Docker engine answers at ${address}: ${engineMessage(cause)}`, {
    remedy:
      'start one: on Debian or Ubuntu `apt-get install docker.io mmdebstrap`, then `systemctl start docker` or, without ' +
      'systemd, `dockerd &`; elsewhere see docs.docker.com/engine/install; DOCKER_HOST names an engine at another ' +
      'address',
    cause,
  });
}

/** Rejects if the promise does not settle within the limit. */
export async function withinMs<T>(limitMs: number, promise: Promise<T>): Promise<T> {
  let cancelTimeout = (): void => undefined;
  const late = new Promise<never>((_, reject) => {
    cancelTimeout = patientTimeout(limitMs, () => reject(new Error('it does not answer in time')));
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    cancelTimeout();
  }
}

/** Labels on all containers and networks of a cluster. */
export const labelNames = {
  run: 'raft-chaos.run',
  /** A unique cluster ID. It differs even between runs that share a run ID. */
  cluster: 'raft-chaos.cluster',
  node: 'raft-chaos.node',
  /** `agent` or `node`. Networks do not have this label. */
  role: 'raft-chaos.role',
  /** Creation time, in ISO 8601 format. */
  created: 'raft-chaos.created',
  owner: 'raft-chaos.owner',
  /** The ID of the container that an agent is attached to. Set only if the harness did not create that container. */
  guestOf: 'raft-chaos.guest-of',
  /** Marks a docker-compose service that runs under the launcher. The value identifies the versions of the launcher and of its keeper. */
  launcher: 'raft-chaos.launcher',
} as const;

export type Labels = Readonly<Record<string, string>>;

export function clusterLabels(runId: string, clusterId: string): Labels {
  return {
    [labelNames.run]: runId,
    [labelNames.cluster]: clusterId,
    [labelNames.created]: new Date().toISOString(),
    [labelNames.owner]: JSON.stringify(thisProcess()),
  };
}

/** Identifies the process that created a cluster. A PID alone is not enough, because PIDs are reused across reboots and containers. */
interface Owner {
  readonly host: string;
  readonly pid: number;
  /** The kernel's boot id, which also identifies the host. Empty if it cannot be read. */
  readonly boot: string;
  readonly pidNamespace: string;
  readonly startedTicks: string;
}

/** Whether the process that created a cluster is still running. Returns `unknown` if it is on another host or in another container. */
export function ownerState(label: string | undefined): 'alive' | 'dead' | 'unknown' {
  const owner = parseOwner(label);
  const me = thisProcess();
  if (owner === null || owner.boot === '') return 'unknown';
  if (owner.boot !== me.boot || owner.pidNamespace !== me.pidNamespace) return 'unknown';
  return startTicksOf(owner.pid) === owner.startedTicks ? 'alive' : 'dead';
}

/** Returns a human-readable description of the owner, such as `process 4711 on build-7`. */
export function describeOwner(label: string | undefined): string {
  const owner = parseOwner(label);
  return owner === null ? 'an unknown process' : `process ${owner.pid} on ${owner.host}`;
}

function parseOwner(label: string | undefined): Owner | null {
  try {
    return label === undefined ? null : (JSON.parse(label) as Owner);
  } catch {
    return null;
  }
}

function thisProcess(): Owner {
  return {
    host: hostname(),
    pid: process.pid,
    boot: systemFact(() => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()),
    pidNamespace: systemFact(() => readlinkSync('/proc/self/ns/pid')),
    startedTicks: startTicksOf(process.pid),
  };
}

/** Returns a process's start time in clock ticks since boot, or an empty string if the process does not exist or is a zombie. */
function startTicksOf(pid: number): string {
  return systemFact(() => {
    const stat = parseStat(readFileSync(`/proc/${pid}/stat`, 'utf8'));
    return stat === null || stat.state === 'Z' || stat.state === 'X' ? '' : stat.startedTicks;
  });
}

function systemFact(read: () => string): string {
  try {
    return read();
  } catch {
    return '';
  }
}
