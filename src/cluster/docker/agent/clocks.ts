import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import type { ClockChange } from '../../../base/ports/conditions.ts';
import { type AbsoluteWait, absoluteWaitOf } from './absolute-waits.ts';
import type { LauncherHelper } from './helper.ts';
import { serialQueue } from './in-order.ts';
import type { NodeProcesses } from './processes.ts';
import { type ClockShift, type ClockShifts, type NodeTime, trueClocks } from './protocol.ts';
import { systemCalls } from './system-calls.ts';
import { isInside, isShifted, mappingOf, type PatchPart, patchOf, peek, poke, readVdso, type Vdso } from './vdso.ts';

/**
 * Skews the clocks seen by the node's processes, in any programming language. Programs read the time through the vDSO, a set of functions that the
 * kernel maps into every process. The agent patches those functions with the code in `node-image/machine-code`. Programs that make the system call
 * directly and 32-bit programs still see the true time.
 *
 * If the launcher has started the node, `node-image/lib/Agent/Clock.pm` patches new programs and corrects waits until a point in time. Otherwise the
 * agent polls for both: it patches new programs a little late, and can only report such waits.
 */
export interface NodeClocks {
  /** Throws `no-clock-faults` if this machine's clock functions cannot be patched. */
  check(): void;
  /**
   * Changes the clocks of the node's current and future processes. `since` says how far the clocks already deviate from the true time, and `change`
   * is applied on top of that. Resolves to the new deviation, to be passed as `since` in the next call.
   */
  change(since: ClockShifts, change: ClockChange): Promise<ClockShifts>;
  /**
   * Returns the time as the node's main process would read it, or null if the node is not running. To find out, copies that process's clock functions
   * into a helper process and calls them there.
   */
  read(): Promise<NodeTime | null>;
  /**
   * Describes a wait until a point in time that a wrong clock has disturbed, or returns null if none was seen. Without the launcher, it also watches
   * the node for `watchMs` milliseconds for a wait that a wrong clock would disturb.
   */
  uncorrectedWait(watchMs: number): Promise<string | null>;
  /**
   * Restores the wall clocks. Monotonic clocks return to normal speed but keep their offset until the process exits, because they must never go
   * backwards.
   */
  repair(): void;
}

/** The interval in milliseconds between scans of a node that has no launcher. */
const lookMs = 20;
/** A scan for waits reads a file for each thread, so only one scan in this many includes it. A wait that hangs is seen all the same. */
const scansPerWaitScan = 5;

export function nodeClocks(processes: NodeProcesses, launcher: LauncherHelper): NodeClocks {
  const inOrder = serialQueue();
  let shifts: ClockShifts | null = null;
  let known: Vdso | null = null;
  let witness: Witness | null = null;
  let disturbed: AbsoluteWait | undefined;
  const vdso = (): Vdso => {
    known ??= readVdso();
    return known;
  };

  /**
   * Stops the processes that `chosen` returns, writes the clock shifts into their memory, and resumes them. Throws `clock-in-use` if a thread was
   * stopped in the middle of a clock function, because that call would see a mix of old and new state, or if a new process has escaped the stop. The
   * agent cannot wait for the thread, because the engine may have frozen it.
   */
  const install = (chosen: () => readonly number[], next: () => ClockShifts): Promise<void> => {
    const pids = chosen();
    return processes.whileHalted(pids, async () => {
      if (chosen().some((pid) => !pids.includes(pid)))
        throw new ChaosError('clock-in-use', 'the node has started a process while it was being stopped');
      if (pids.flatMap((pid) => mappingOf(pid) ?? []).some((mapping) => isInside(vdso(), mapping)))
        throw new ChaosError('clock-in-use', 'a thread was stopped in the middle of a clock function');
      shifts = next();
      const patch = patchOf(vdso(), shifts);
      // The helper is told first, so that it cannot write the old patch over the new one.
      if (launcher.isStarted) await launcher.ask(`clocks ${patch.map(inWords).join(' ')}`);
      for (const pid of chosen()) put(pid, patch);
    });
  };

  const unshifted = (): number[] =>
    processes.ids().filter((pid) => {
      const mapping = mappingOf(pid);
      return mapping !== null && !isShifted(vdso(), mapping);
    });

  const absoluteWaits = (): AbsoluteWait[] => {
    const numbers = systemCalls('/app', vdso().processor);
    const own = processes.ids().map((pid) => `/proc/${pid}/`);
    const threads = processes.threads().filter((thread) => own.some((folder) => thread.startsWith(folder)));
    return threads.flatMap((thread) => absoluteWaitOf(thread, numbers) ?? []);
  };

  const look = async (scan: number): Promise<void> => {
    const current = present(shifts, 'the clocks were changed before');
    if (scan % scansPerWaitScan === 0) disturbed ??= absoluteWaits().find(({ clock }) => isWrong(current[clock]));
    if (unshifted().length > 0) await install(unshifted, () => current);
  };

  const keepLooking = async (): Promise<void> => {
    for (let scan = 0; ; scan++) {
      await sleep(lookMs);
      // A process may exit while its clocks are being patched, or be using them. The next scan tries again.
      await inOrder(() => look(scan)).catch(() => undefined);
    }
  };

  return {
    check: () => {
      // Test write access on the agent's own vDSO, by rewriting unused bytes with the same values.
      const { freeAt, code } = vdso();
      const own = present(mappingOf(process.pid), 'the vDSO has been read');
      poke(own, freeAt, peek(own, freeAt, code.length));
    },
    change: (since, change) =>
      inOrder(async () => {
        const isFirst = shifts === null;
        await install(processes.ids, () => changed(since, change));
        if (isFirst && !launcher.isStarted) void keepLooking();
        return present(shifts, 'they were just changed');
      }),
    read: () =>
      inOrder(async () => {
        const pid = (await processes.sight())?.pid;
        const mapping = pid === undefined ? null : mappingOf(pid);
        if (mapping === null) return null;
        const functions = peek(mapping, 0, mapping.length);
        // The bytes of a process that has ended meanwhile may be missing, and would crash the witness.
        if (mappingOf(mapping.pid)?.start !== mapping.start) return null;
        witness ??= startWitness();
        return witness.timeBy(functions);
      }),
    uncorrectedWait: async (watchMs) => {
      if (launcher.isStarted) return (await launcher.ask('clocks')) || null;
      let seen = disturbed;
      for (let watchedMs = 0; seen === undefined && watchedMs < watchMs; watchedMs += lookMs) {
        [seen] = absoluteWaits();
        await sleep(lookMs);
      }
      return seen?.description ?? null;
    },
    repair: () => {
      if (shifts === null) return;
      const monotonic = changedClock(shifts.monotonic, trueNs().monotonic, 1);
      // A fast clock keeps gaining time between the reading above and the write below. Add the most it can gain to the offset, so that no process
      // sees time go backwards.
      const ahead = { ...monotonic, offsetNs: monotonic.offsetNs + Math.max(0, shifts.monotonic.gain) * repairNs };
      const patch = patchOf(vdso(), { wall: trueClocks.wall, monotonic: ahead });
      const fresh = unshifted();
      for (const pid of processes.ids()) if (!fresh.includes(pid)) put(pid, patch);
    },
  };
}

/** Writes a patch into a process, unless it has ended. */
function put(pid: number, patch: readonly PatchPart[]): void {
  const mapping = mappingOf(pid);
  if (mapping === null) return;
  for (const { at, bytes } of patch) poke(mapping, at, bytes);
}

function inWords({ at, bytes }: PatchPart): string {
  return `${at}:${bytes.toString('hex')}`;
}

function isWrong({ offsetNs, gain }: ClockShift): boolean {
  return offsetNs !== 0 || gain !== 0;
}

/** Upper bound on the time between reading the clock and repairing a process, in nanoseconds. */
const repairNs = 10e6;

function trueNs(): { readonly wall: number; readonly monotonic: number } {
  return { wall: Date.now() * 1e6, monotonic: Number(process.hrtime.bigint()) };
}

function changed(since: ClockShifts, { rate = 1 + since.monotonic.gain, jumpMs = 0 }: ClockChange): ClockShifts {
  const now = trueNs();
  const wall = changedClock(since.wall, now.wall, rate);
  return {
    wall: { ...wall, offsetNs: wall.offsetNs + jumpMs * 1e6 },
    monotonic: changedClock(since.monotonic, now.monotonic, rate),
  };
}

/** Returns the shift that changes a clock's rate from now on without making it jump. */
function changedClock({ anchorNs, offsetNs, gain }: ClockShift, nowNs: number, rate: number): ClockShift {
  return { anchorNs: nowNs, offsetNs: offsetNs + (gain === 0 ? 0 : (nowNs - anchorNs) * gain), gain: rate - 1 };
}

/** A helper process that reports the time using clock functions copied from another process. */
interface Witness {
  timeBy(functions: Buffer): Promise<NodeTime>;
}

const tellTime = '$| = 1; printf "%.9f %.9f\\n", clock_gettime(1), clock_gettime(0) while <STDIN>';

function startWitness(): Witness {
  const child: ChildProcessWithoutNullStreams = spawn('perl', ['-MTime::HiRes=clock_gettime', '-e', tellTime]);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const ask = async (): Promise<NodeTime> => {
    child.stdin.write('\n');
    const { value = '' } = await lines.next();
    const [nowS = Number.NaN, wallS = Number.NaN] = value.split(' ').map(Number);
    return { nowNs: nowS * 1e9, wallMs: wallS * 1e3 };
  };
  // The helper's clock functions must not be overwritten while it is using them. Its first reply shows that it has finished starting up and is idle.
  const started = ask();
  return {
    timeBy: async (functions) => {
      await started;
      const mapping = present(mappingOf(child.pid ?? 0), 'the witness runs');
      poke(mapping, 0, functions);
      return ask();
    },
  };
}
