// Finds, signals and inspects the node's processes through `/proc`, from inside their PID
// namespace. A process may exit between any two reads, so a missing file is never an error.
//
// The kernel's states are R (running), S (sleeping), D (uninterruptible sleep), T (stopped by a
// signal), t (stopped by a tracer), and Z and X (dead). A process that the cgroup freezer has
// paused has no state of its own. Only its cgroup says that it is frozen.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError } from '../../base/errors.ts';
import { loadScaledDeadline } from '../../base/real/load-scaling.ts';
import { type ProcessStat, parseStat } from './process-stat.ts';
import type { NodeSignal, ProcessStatus } from './protocol.ts';

export interface NodeProcesses {
  /**
   * Sends a signal to all of the node's processes, and resolves to the number signalled.
   *
   * For SIGSTOP and SIGCONT, waits until the kernel reports each process as stopped or resumed, and
   * rejects with `signal-timeout` on timeout. Processes frozen by the cgroup freezer are not waited
   * for, because they react only when thawed. For SIGKILL, does not wait for the processes to exit.
   */
  signal(signal: NodeSignal): Promise<number>;
  /**
   * Returns the state of the main process in the node's container, or null if there is no such
   * process.
   */
  inspect(): ProcessStatus | null;
  /** The `/proc` directories of all the node's threads, such as `/proc/12/task/13`. */
  threads(): string[];
  /**
   * The IDs of the node's own processes, without those that `docker exec` has added, such as health
   * checks.
   */
  pids(): number[];
  /**
   * Calls `work` while all threads in these processes are stopped. Afterwards, resumes the
   * processes unless they were already paused.
   */
  whileStopped<T>(pids: readonly number[], work: () => Promise<T>): Promise<T>;
}

interface NodeProcess extends ProcessStat {
  readonly pid: number;
}

/** The state in which a pause leaves a process: stopped by a signal, or by a tracer. */
type StoppedState = 'T' | 't';

/** The parent ID that `/proc` shows if the parent, such as Docker, is in another namespace. */
const outsideParent = 0;

const pollMs = 2;
/**
 * How long to wait for a signal to take effect, in milliseconds. A process blocked on a slow disk
 * reacts only once the I/O completes.
 */
const signalTimeoutMs = 8_000;

interface ProcessAccess {
  /** Where the proc file system is mounted. */
  readonly proc: string;
  readonly send: (pid: number, signal: NodeSignal) => unknown;
  readonly stoppedState: StoppedState;
}

/**
 * Finds and signals the node's processes. Tests can override `proc`. A caller that pauses processes
 * with ptrace instead of SIGSTOP passes its own `send`, and the state `t`.
 */
export function nodeProcesses(
  proc = '/proc',
  send: ProcessAccess['send'] = kill,
  stoppedState: StoppedState = 'T',
): NodeProcesses {
  const access = { proc, send, stoppedState };
  return {
    signal: (signal) => signalAll(access, signal),
    inspect: () => inspectMainProcess(access),
    threads: () => listThreads(proc),
    pids: () => listNodePids(proc),
    whileStopped: (pids, work) => whileStopped(access, pids, work),
  };
}

async function signalAll({ proc, send, stoppedState }: ProcessAccess, signal: NodeSignal): Promise<number> {
  const signalled = new Set<number>();
  // Rescan in a loop, because a process may have forked before the signal reached it.
  for (const deadline = loadScaledDeadline(signalTimeoutMs); ; await sleep(pollMs)) {
    const processes = liveProcesses(proc);
    const unsignalled = processes.filter(({ pid }) => !signalled.has(pid));
    for (const { pid } of unsignalled) {
      await send(pid, signal);
      signalled.add(pid);
    }

    const unaffected = processes.filter(
      (process) => !hasTakenEffect(process, signal, stoppedState) && !isFrozen(`${proc}/${process.pid}`, process.state),
    );
    if (unsignalled.length === 0 && unaffected.length === 0) {
      return signalled.size;
    }
    if (deadline.isExpired()) {
      throw signalTimeoutError(signal, unaffected);
    }
  }
}

function inspectMainProcess({ proc, stoppedState }: ProcessAccess): ProcessStatus | null {
  const main = mainProcess(liveProcesses(proc));
  if (main === null) {
    return null;
  }
  const { pid, state } = main;
  return isFrozen(`${proc}/${pid}`, state)
    ? { pid, paused: true, detail: `frozen: ${stateName(state)}` }
    : { pid, paused: state === stoppedState, detail: stateName(state) };
}

function listThreads(proc: string): string[] {
  return liveProcesses(proc).flatMap(({ pid }) =>
    listOrEmpty(`${proc}/${pid}/task`).map((thread) => `${proc}/${pid}/task/${thread}`),
  );
}

/** Lists the main process, its descendants, and orphans, which the init process has adopted. */
function listNodePids(proc: string): number[] {
  const processes = liveProcesses(proc);
  const main = mainProcess(processes);
  const belongsToNode = (process: NodeProcess): boolean => {
    if (process.parent === outsideParent) {
      return process === main;
    }
    const parent = processes.find(({ pid }) => pid === process.parent);
    return parent === undefined || belongsToNode(parent);
  };
  return processes.filter(belongsToNode).map(({ pid }) => pid);
}

async function whileStopped<T>(
  { proc, send }: ProcessAccess,
  pids: readonly number[],
  work: () => Promise<T>,
): Promise<T> {
  const running = pids.filter((pid) => parseStat(readOrEmpty(`${proc}/${pid}/stat`))?.state !== 'T');
  try {
    for (const pid of running) {
      send(pid, 'SIGSTOP');
    }
    for (const deadline = loadScaledDeadline(signalTimeoutMs); ; await sleep(pollMs)) {
      const unaffected = pids.flatMap((pid) => runnableThreads(`${proc}/${pid}/task`));
      if (unaffected.length === 0) {
        return await work();
      }
      if (deadline.isExpired()) {
        throw signalTimeoutError('SIGSTOP', unaffected);
      }
    }
  } finally {
    for (const pid of running) {
      send(pid, 'SIGCONT');
    }
  }
}

/**
 * Returns the threads in a `/proc/PID/task` directory that may still run after SIGSTOP, meaning
 * those that are not stopped, frozen or dead. A thread in uninterruptible sleep is left out too,
 * because it will stop before its next instruction. Waiting for it could take forever: after
 * `vfork`, it sleeps until its child proceeds, and that child may be stopped.
 */
function runnableThreads(threads: string): NodeProcess[] {
  return listOrEmpty(threads).flatMap((name) => {
    const stat = parseStat(readOrEmpty(`${threads}/${name}/stat`));
    if (stat === null || 'DTtXZ'.includes(stat.state)) {
      return [];
    }
    return isFrozen(`${threads}/${name}`, stat.state) ? [] : [{ pid: Number(name), ...stat }];
  });
}

/**
 * Returns the node's live processes. Other containers share the PID namespace, and are told apart
 * by their mount namespaces. This leaves out the agent's own container, and any container in
 * another network namespace, which is either the helper for disk faults (`sidecar.ts`) or an old
 * agent from before the node restarted.
 */
function liveProcesses(proc: string): NodeProcess[] {
  const namespace = (name: string, kind: 'mnt' | 'net'): string => readlinkSync(`${proc}/${name}/ns/${kind}`);
  const excludedMounts = new Set([namespace('self', 'mnt')]);
  const network = namespace('self', 'net');
  const processes = readdirSync(proc).flatMap((name) => {
    if (!/^\d+$/.test(name)) {
      return [];
    }
    try {
      const mounts = namespace(name, 'mnt');
      const stat = excludedMounts.has(mounts) ? null : parseStat(readFileSync(`${proc}/${name}/stat`, 'utf8'));
      if (stat === null || stat.state === 'Z' || stat.state === 'X') {
        return [];
      }
      if (stat.parent === outsideParent && namespace(name, 'net') !== network) {
        excludedMounts.add(mounts);
      }
      return [{ process: { pid: Number(name), ...stat }, mounts }];
    } catch {
      return []; // The process exited while it was being read.
    }
  });
  return processes.flatMap(({ process, mounts }) => (excludedMounts.has(mounts) ? [] : [process]));
}

/**
 * Returns the node's main process. Only processes started by the Docker engine have a parent
 * outside the PID namespace. The oldest of these is the main process, and the others come from
 * `docker exec`.
 */
function mainProcess(processes: readonly NodeProcess[]): NodeProcess | null {
  const roots = processes.filter(({ parent }) => parent === outsideParent);
  roots.sort((a, b) => Number(a.startedTicks) - Number(b.startedTicks) || a.pid - b.pid);
  return roots[0] ?? null;
}

function hasTakenEffect({ state }: NodeProcess, signal: NodeSignal, stoppedState: StoppedState): boolean {
  // Do not wait for these signals here, because Docker reports when the processes have exited.
  if (signal === 'SIGKILL' || signal === 'SIGTERM') {
    return true;
  }
  const isStopped = state === stoppedState;
  return signal === 'SIGSTOP' ? isStopped : !isStopped;
}

/**
 * Returns whether the cgroup freezer has paused a process or thread, given its `/proc` directory.
 * A container has its own cgroup mounted, which the agent reads through the process's root.
 */
function isFrozen(directory: string, state: string): boolean {
  const cgroup = `${directory}/root/sys/fs/cgroup`;
  // The first file is that of cgroup v1, and the second that of v2.
  const reported = readOrEmpty(`${cgroup}/freezer/freezer.state`) || readOrEmpty(`${cgroup}/cgroup.events`);
  if (reported !== '') {
    return /^(FROZEN|frozen 1)$/m.test(reported);
  }
  return frozenSleeps.test(`${state} ${readOrEmpty(`${directory}/wchan`)}`);
}

/**
 * The states and kernel functions in which only a frozen process sleeps. They are the only evidence
 * if its cgroup is not at the usual path: after `chroot`, or with v2 in the host's cgroup
 * namespace. The list cannot be complete, because since Linux 6.1, v1 freezes many sleeps in place.
 */
const frozenSleeps = /^S (do_freezer_trap|get_signal)|^D \w*(refrigerator|signal_stop|futex|nanosleep|sigtimedwait)/;

/**
 * Lists a directory. Returns an empty list if it does not exist, because the process may have
 * exited.
 */
export function listOrEmpty(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}

function stateName(letter: string): string {
  const name = { R: 'running', S: 'sleeping', D: 'disk sleep', T: 'stopped', t: 'tracing stop', I: 'idle' }[letter];
  return name === undefined ? letter : `${letter} (${name})`;
}

export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function kill(pid: number, signal: NodeSignal): void {
  try {
    process.kill(pid, signal);
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'ESRCH') {
      throw thrown;
    }
  }
}

function signalTimeoutError(signal: NodeSignal, unaffected: readonly NodeProcess[]): ChaosError {
  const processes = unaffected.map(({ pid, state }) => `${pid} ${stateName(state)}`).join(', ');
  return new ChaosError('signal-timeout', `timed out waiting for ${signal} to take effect: ${processes}`);
}
