// Connects to the Docker engine, and interprets its errors. This file also defines the labels that
// mark a cluster's resources and the process that owns them, so that they can be cleaned up after
// that process has died.

import { existsSync, readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { stripVTControlCharacters } from 'node:util';
import type Docker from 'dockerode';
import type { ContainerRuntimeClient } from 'testcontainers';
import { ChaosError, errorCode, messageOf } from '../../base/errors.ts';
import { findDockerEngine } from '../../base/real/docker-address.ts';
import { withLoadScaledTimeout } from '../../base/real/load-scaling.ts';
import { loadTestcontainers } from '../../base/real/testcontainers.ts';
import { tryParseJson } from '../../base/value-checks.ts';
import { parseStat } from '../agent/process-stat.ts';
import { readOrEmpty } from '../agent/processes.ts';

export interface Engine {
  readonly docker: Docker;
  readonly version: string;
  readonly apiVersion: string;
  readonly kernel: string;
  readonly cores: number;
  readonly memoryBytes: number;
  /** The engine's address, in DOCKER_HOST format. */
  readonly address: string;
  /**
   * The setting that selects the parent cgroup for the run's containers. Empty to use the engine's
   * default.
   */
  readonly cgroup: { readonly CgroupParent?: string };
  /**
   * Whether containers can be paused. Pausing needs the cgroup freezer, and a rootless engine has
   * cgroups only if systemd manages them.
   */
  readonly hasFreezer: boolean;
}

interface EngineInfo {
  readonly NCPU?: number;
  readonly MemTotal?: number;
  readonly CgroupDriver?: string;
  readonly SecurityOptions?: readonly string[] | null;
}

/**
 * Chooses the parent cgroup for a run's containers. Without systemd, the engine puts all containers
 * under one cgroup, so together they get only the CPU share of one ordinary process. To give each
 * container its own share, they are placed directly under the root cgroup instead. Rootless engines
 * keep their default.
 */
function chooseCgroup(info: EngineInfo): Engine['cgroup'] {
  return info.CgroupDriver === 'cgroupfs' && !isRootless(info) ? { CgroupParent: '/' } : {};
}

function hasFreezer(info: EngineInfo): boolean {
  return !isRootless(info) || info.CgroupDriver === 'systemd';
}

function isRootless({ SecurityOptions }: EngineInfo): boolean {
  return SecurityOptions?.some((option) => option.includes('rootless')) === true;
}

/**
 * Connects to the engine that the Docker CLI would use, and waits for it to
 * respond. Rejects with `no-engine`, or with `unsupported-engine` if the engine does not run Linux
 * containers.
 */
export async function connectEngine(): Promise<Engine> {
  // Store the engine's address in the environment, so that dockerode, testcontainers and child
  // processes all use the same engine.
  const address = Object.assign(process.env, findDockerEngine()).DOCKER_HOST || 'its default socket';
  try {
    const { default: Dockerode } = await import('dockerode');
    const docker = new Dockerode();
    const [version, info] = await withEngineTimeout(engineTimeoutMs, Promise.all([docker.version(), docker.info()]));
    if (version.Os !== 'linux') {
      throw new ChaosError('unsupported-engine', `the Docker engine at ${address} runs ${version.Os} containers`, {
        remedy: 'switch the engine to Linux containers',
      });
    }
    const { Version, ApiVersion, KernelVersion } = version;
    const { NCPU: cores = 1, MemTotal: memoryBytes = 0 } = info as EngineInfo;
    const cgroup = chooseCgroup(info as EngineInfo);
    return {
      docker,
      version: Version,
      apiVersion: ApiVersion,
      kernel: KernelVersion ?? 'unknown',
      cores,
      memoryBytes,
      address,
      cgroup,
      hasFreezer: hasFreezer(info as EngineInfo),
    };
  } catch (thrown) {
    if (thrown instanceof ChaosError) {
      throw thrown;
    }
    throw connectionError(address, thrown);
  }
}

const testcontainersClients = new WeakMap<Docker, Promise<ContainerRuntimeClient>>();

/**
 * Loads testcontainers, and returns its client. Rejects with `no-engine` unless that client leads
 * to the same engine as `docker`. testcontainers chooses an engine once per process, prefers the
 * one in its own settings, and falls back to the usual sockets.
 */
export function connectTestcontainers(docker: Docker): Promise<ContainerRuntimeClient> {
  const connect = async () => {
    const { getContainerRuntimeClient } = await loadTestcontainers();
    const client = await getContainerRuntimeClient().catch((cause: unknown) => {
      throw new ChaosError('no-engine', `testcontainers cannot connect to the Docker engine at ${addressOf(docker)}`, {
        remedy: 'set DEBUG=testcontainers to see why',
        cause,
      });
    });
    await requireSameEngine(docker, client.container.dockerode);
    return client;
  };
  return testcontainersClients.getOrInsertComputed(docker, connect);
}

async function requireSameEngine(own: Docker, other: Docker): Promise<void> {
  // The addresses are compared first, because Podman reports a new ID each time.
  if (addressOf(own) === addressOf(other)) {
    return;
  }
  const [ownInfo, otherInfo] = await Promise.all([own.info(), other.info()]);
  if (ownInfo.ID !== otherInfo.ID) {
    const message = `testcontainers uses the Docker engine at ${addressOf(other)}, not the one at ${addressOf(own)}`;
    throw new ChaosError('no-engine', message, {
      remedy: 'remove tc.host from ~/.testcontainers.properties, and set DOCKER_HOST before the process starts',
    });
  }
}

function addressOf({ modem }: Docker): string {
  // The cast is needed because the type declarations lack these fields.
  const { host, port, socketPath } = modem as { host?: string; port?: string; socketPath?: unknown };
  if (host) {
    return `${host}:${port}`;
  }
  return typeof socketPath === 'string' ? socketPath : 'its default socket';
}

/** The engine's error message, without the prefix `(HTTP code 403) unexpected - `. */
export function engineMessage(thrown: unknown): string {
  const text = messageOf(thrown);
  return text.replace(/^\(HTTP code \d+\)[^-]*- /, '').trim();
}

/** Returns the HTTP status of an error response from the engine, or null for any other error. */
export function engineStatus(thrown: unknown): number | null {
  const status = (thrown as { statusCode?: unknown } | null)?.statusCode;
  return typeof status === 'number' ? status : null;
}

/** Resolves to null instead of rejecting if the engine responds with status 404. */
export function nullIfNotFound<T>(request: Promise<T>): Promise<T | null> {
  return request.catch((thrown: unknown) => (engineStatus(thrown) === 404 ? null : Promise.reject(thrown)));
}

/**
 * Inspects an image. In the containerd store, one name has several platforms, of which the default
 * is the engine's own. `platform`, such as `linux/amd64`, selects another. Older engines ignore it.
 */
export function inspectImage(docker: Docker, reference: string, platform?: string): Promise<Docker.ImageInspectInfo> {
  const [os, architecture, variant] = platform?.split('/') ?? [];
  const options = platform === undefined ? {} : { platform: JSON.stringify({ os, architecture, variant }) };
  // dockerode's own `inspect` sends no query.
  const request = {
    path: `/images/${reference}/json?`,
    method: 'GET',
    options,
    statusCodes: { 200: true, 404: 'no such image' },
  };
  return new Promise((resolve, reject) =>
    docker.modem.dial(request, (error, image) => (error ? reject(error) : resolve(image as Docker.ImageInspectInfo))),
  );
}

interface ProgressLine {
  readonly stream?: string;
  readonly errorDetail?: { readonly message?: string };
  /** Deprecated since API 1.48. */
  readonly error?: string;
}

/**
 * Waits for the engine to finish a pull, import or build. The engine reports failures in its
 * progress stream, not in the HTTP status. On failure, rejects with the reported error and the last
 * lines of output.
 */
export function followProgress(docker: Docker, progress: NodeJS.ReadableStream): Promise<void> {
  return new Promise((resolve, reject) => {
    // Unlike `docker.modem.followProgress`, this method decodes BuildKit's progress. The cast is
    // needed because the type declarations lack it.
    (docker as unknown as Docker['modem']).followProgress(progress, (failure, lines: readonly ProgressLine[]) => {
      const error = failure?.message ?? lines.map((line) => line.errorDetail?.message ?? line.error).find(Boolean);
      if (error === undefined) {
        return resolve();
      }
      const isBuildKit = lines.some(({ stream }) => stream?.startsWith('[sha256:'));
      // dockerode leaves the output of BuildKit's steps in Base64.
      const outputOf = ({ stream = '' }: ProgressLine) =>
        isBuildKit && /^[\w+/]+=*\n$/.test(stream) ? Buffer.from(stream, 'base64').toString() : stream;
      const output = stripVTControlCharacters(lines.map(outputOf).join(''));
      // A build stops at the step that fails, so keep only the last step's output. Keep several
      // lines of it, because in a shell pipeline the real error may be followed by output from
      // later programs.
      const [lastStep = ''] = output.split(/^(?:Step \d+\/\d+ :|\[sha256:\w+\]) /m).slice(-1);
      const stepLines = lastStep.trim().split(/\s*\n/);
      const tail = stepLines
        .filter((line) => !/^( --->|Removing intermediate)/.test(line) && line !== `ERROR: ${error}`)
        .slice(-12);
      reject(new Error([...tail, error].join('\n').trim()));
    });
  });
}

const engineTimeoutMs = 5_000;

function connectionError(address: string, cause: unknown): ChaosError {
  if (errorCode(cause) === 'EACCES') {
    return new ChaosError('no-engine', `permission denied for the Docker engine at ${address}`, {
      remedy: 'run as root, or join the group that owns the socket (usermod -aG docker USER, then log in again)',
      cause,
    });
  }
  return new ChaosError('no-engine', `cannot connect to the Docker engine at ${address}: ${engineMessage(cause)}`, {
    remedy:
      'start Docker: on Debian or Ubuntu `apt-get install docker.io mmdebstrap`, then `systemctl start docker` or, without ' +
      'systemd, `dockerd &`; elsewhere see docs.docker.com/engine/install; for another engine, use `docker context` or DOCKER_HOST; ' +
      'for Podman, start podman.socket',
    cause,
  });
}

/** Rejects if the promise does not settle in time. The timeout is extended on a busy machine. */
export function withEngineTimeout<T>(timeoutMs: number, promise: Promise<T>): Promise<T> {
  return withLoadScaledTimeout(timeoutMs, promise, () => new Error('request to the Docker engine timed out'));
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
  /**
   * The ID of the container that an agent is attached to. Set only if the harness did not create
   * that container.
   */
  attachedTo: 'raft-chaos.attached-to',
  /**
   * Marks a docker-compose service whose system calls are intercepted. The value identifies the
   * versions of the two parts that intercept them: an entrypoint wrapper (the launcher) and a
   * helper container.
   */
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

/**
 * Identifies the process that created a cluster. A PID alone is not enough, because PIDs are reused
 * across reboots and containers.
 */
interface Owner {
  readonly host: string;
  readonly pid: number;
  /** The kernel's boot id, which also identifies the host. Empty if it cannot be read. */
  readonly boot: string;
  readonly pidNamespace: string;
  readonly startedTicks: string;
}

/**
 * Whether the process that created a cluster is still running. Returns `unknown` if it is on
 * another host or in another container.
 */
export function ownerState(label: string | undefined): 'alive' | 'dead' | 'unknown' {
  const owner = parseOwner(label);
  const current = thisProcess();
  if (owner === null || owner.boot !== current.boot || owner.pidNamespace !== current.pidNamespace) {
    return 'unknown';
  }
  if (owner.boot !== '') {
    return readStartTicks(owner.pid) === owner.startedTicks ? 'alive' : 'dead';
  }

  // Without /proc, as on macOS and Windows, only the host name and PID can be compared. At worst, a
  // reused PID delays the cluster's removal.
  if (owner.host !== current.host) {
    return 'unknown';
  }
  return processExists(owner.pid) ? 'alive' : 'dead';
}

function processExists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

/** Returns a human-readable description of the owner, such as `process 4711 on build-7`. */
export function describeOwner(label: string | undefined): string {
  const owner = parseOwner(label);
  return owner === null ? 'an unknown process' : `process ${owner.pid} on ${owner.host}`;
}

function parseOwner(label: string | undefined): Owner | null {
  return label === undefined ? null : (tryParseJson(label) as Owner | null);
}

function thisProcess(): Owner {
  return {
    host: hostname(),
    pid: process.pid,
    boot: readOrEmpty('/proc/sys/kernel/random/boot_id').trim(),
    pidNamespace: existsSync('/proc/self/ns/pid') ? readlinkSync('/proc/self/ns/pid') : '',
    startedTicks: readStartTicks(process.pid),
  };
}

/**
 * Returns a process's start time in clock ticks since boot, or an empty string if the process does
 * not exist or is a zombie.
 */
function readStartTicks(pid: number): string {
  const stat = parseStat(readOrEmpty(`/proc/${pid}/stat`));
  return stat === null || stat.state === 'Z' || stat.state === 'X' ? '' : stat.startedTicks;
}
