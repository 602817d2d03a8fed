// Skews the clocks that the node's processes see, in any programming language. Programs read the
// time through the vDSO, a set of functions that the kernel maps into every process. The agent
// patches those functions with the code in `node-image/machine-code` (see vdso.ts). Programs that
// make the system call directly, and 32-bit programs, still see the real time.
//
// A clock's *shift* is its offset and drift relative to the real clock. An *absolute timeout* asks
// the kernel to wait until a given time. A program computes that time from its skewed clock, but
// the kernel uses the real clock, so the wait has the wrong length unless the timeout is corrected.
//
// If the node was started through the launcher, a wrapper around its command
// (../docker/launcher.ts), its system calls are intercepted by a Perl helper process. That helper
// (`node-image/lib/Agent/Clock.pm`) patches new programs and corrects absolute timeouts. Without
// the launcher, the agent scans the node's processes periodically. It then patches new programs a
// little late, and reports absolute timeouts but cannot correct them.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import type { ClockChange } from '../../base/ports/conditions.ts';
import { type AbsoluteWait, readAbsoluteWait } from './absolute-waits.ts';
import { exec } from './command.ts';
import type { LauncherHelper } from './helper.ts';
import type { NodeProcesses } from './processes.ts';
import { serialQueue } from './promises.ts';
import { type AgentHandlers, type ClockShift, type ClockShifts, type NodeTime, unshiftedClocks } from './protocol.ts';
import { readSyscallNumbers } from './system-calls.ts';
import {
  buildPatch,
  copyVdso,
  findVdsoMapping,
  isExecutingPatchArea,
  isPatched,
  type PatchPart,
  readMemory,
  readVdso,
  type Vdso,
  writeMemory,
} from './vdso.ts';

/**
 * The interval in milliseconds between scans for new processes in a node whose system calls are not
 * intercepted.
 */
const pollIntervalMs = 20;
/**
 * Checking for waits with absolute timeouts reads one `/proc` file per thread, so only every nth
 * scan does it. Short waits may be missed, but a wait that hangs lasts long enough to be seen.
 */
const scansPerWaitScan = 5;

export class NodeClocks {
  /**
   * Handles the controller's clock requests, which `AgentCalls` describes. Requests that access a
   * process's memory run one at a time.
   */
  readonly handlers: AgentHandlers<'checkClocks' | 'clocks' | 'time' | 'uncorrectedWait'> = {
    checkClocks: async () => {
      this.#checkWriteAccess();
      if (this.#launcher.isStarted) {
        await checkPtrace();
      }
    },
    clocks: ({ since, change }) => this.#enqueue(() => this.#change(since, change)),
    time: () => this.#enqueue(() => this.#readTime()),
    uncorrectedWait: ({ watchMs }) => this.#findUncorrectedWait(watchMs),
  };
  readonly #processes: NodeProcesses;
  readonly #launcher: LauncherHelper;
  readonly #enqueue = serialQueue();
  /** Null until the clocks are first changed. */
  #shifts: ClockShifts | null = null;
  #cachedVdso: Vdso | null = null;
  #clockReader: ClockReader | null = null;
  /** The first wait that a scan has found on a skewed clock. */
  #skewedWait: AbsoluteWait | undefined;

  constructor(processes: NodeProcesses, launcher: LauncherHelper) {
    this.#processes = processes;
    this.#launcher = launcher;
  }

  /**
   * Restores the wall clocks. Monotonic clocks return to normal speed but keep their offset until
   * the process exits, because they must never go backwards.
   */
  restore(): void {
    if (this.#shifts === null) {
      return;
    }
    const monotonic = withRate(this.#shifts.monotonic, realTimeNs().monotonic, 1);
    // A fast clock keeps gaining time between the reading above and the write below. Add the most
    // it can gain to the offset, so that no process sees time go backwards.
    const maxGainNs = Math.max(0, this.#shifts.monotonic.drift) * maxDelayNs;
    const padded = { ...monotonic, offsetNs: monotonic.offsetNs + maxGainNs };
    const patch = buildPatch(this.#vdso, { wall: unshiftedClocks.wall, monotonic: padded });

    const unpatched = this.#unpatchedPids();
    for (const pid of this.#processes.pids()) {
      if (!unpatched.includes(pid)) {
        writePatch(pid, patch);
      }
    }
  }

  /**
   * The vDSO is read on first use, because reading it throws on a machine that does not support
   * clock faults.
   */
  get #vdso(): Vdso {
    this.#cachedVdso ??= readVdso();
    return this.#cachedVdso;
  }

  /**
   * Throws unless the kernel allows writes to a vDSO. To find out, it rewrites unused bytes of the
   * agent's own vDSO with the same values.
   */
  #checkWriteAccess(): void {
    const { freeOffset, code } = this.#vdso;
    const mapping = present(findVdsoMapping(process.pid), 'the agent must have a vDSO mapping');
    writeMemory(mapping, freeOffset, readMemory(mapping, freeOffset, code.length));
  }

  async #change(since: ClockShifts, change: ClockChange): Promise<ClockShifts> {
    const isFirst = this.#shifts === null;
    await this.#installShifts(this.#processes.pids, () => applyChange(since, change));
    if (isFirst && !this.#launcher.isStarted) {
      void this.#scanForever();
    }
    return present(this.#shifts, 'clock offsets must be set after a clock change');
  }

  /**
   * Stops the processes that `selectPids` returns, writes the clock shifts into their memory, and
   * resumes them. Throws `clock-in-use` if a thread was stopped in the middle of a clock function,
   * because that call would see a mix of old and new state, or if a new process started while the
   * others were being stopped. The agent cannot wait for a thread to leave the clock function,
   * because Docker may have paused the container.
   */
  #installShifts(selectPids: () => readonly number[], computeShifts: () => ClockShifts): Promise<void> {
    const pids = selectPids();
    return this.#processes.whileStopped(pids, async () => {
      if (selectPids().some((pid) => !pids.includes(pid))) {
        throw new ChaosError('clock-in-use', 'the node spawned a process during a clock change');
      }
      const mappings = pids.flatMap((pid) => findVdsoMapping(pid) ?? []);
      if (mappings.some((mapping) => isExecutingPatchArea(this.#vdso, mapping))) {
        throw new ChaosError('clock-in-use', 'a thread was stopped in the middle of a clock function');
      }

      this.#shifts = computeShifts();
      const patch = buildPatch(this.#vdso, this.#shifts);
      // Send the new vDSO patch to the Perl helper first, because it also patches processes and
      // could otherwise overwrite the new patch with the old one.
      if (this.#launcher.isStarted) {
        await this.#launcher.request(`clocks ${patch.map(formatPatchPart).join(' ')}`);
      }
      for (const pid of selectPids()) {
        writePatch(pid, patch);
      }
    });
  }

  #unpatchedPids(): number[] {
    return this.#processes.pids().filter((pid) => {
      const mapping = findVdsoMapping(pid);
      return mapping !== null && !isPatched(this.#vdso, readMemory(mapping, 0, mapping.length));
    });
  }

  #absoluteWaits(): AbsoluteWait[] {
    const syscallNumbers = readSyscallNumbers('/app', this.#vdso.processor);
    const processFolders = this.#processes.pids().map((pid) => `/proc/${pid}/`);
    const threads = this.#processes
      .threads()
      .filter((thread) => processFolders.some((folder) => thread.startsWith(folder)));
    return threads.flatMap((thread) => readAbsoluteWait(thread, syscallNumbers) ?? []);
  }

  async #scan(scan: number): Promise<void> {
    const shifts = present(this.#shifts, 'clock offsets must be set before processes are scanned');
    if (scan % scansPerWaitScan === 0) {
      this.#skewedWait ??= this.#absoluteWaits().find(({ clock }) => isSkewed(shifts[clock]));
    }
    if (this.#unpatchedPids().length > 0) {
      await this.#installShifts(
        () => this.#unpatchedPids(),
        () => shifts,
      );
    }
  }

  async #scanForever(): Promise<void> {
    for (let scan = 0; ; scan++) {
      await sleep(pollIntervalMs);
      // A process may exit while its clocks are being patched, or be using them. The next scan
      // tries again.
      await this.#enqueue(() => this.#scan(scan)).catch(() => undefined);
    }
  }

  /**
   * Returns the time that the node sees. The clock functions of its main process are copied into a
   * separate process (see `ClockReader` below), and called there.
   */
  async #readTime(): Promise<NodeTime | null> {
    const pid = this.#processes.inspect()?.pid;
    const functions = pid === undefined ? null : copyVdso(pid);
    if (functions === null) {
      return null;
    }
    // Report no time for a program that the Perl helper has yet to patch. The patch comes before
    // the program's first instruction, so the node never sees the unpatched time.
    if (this.#shifts !== null && this.#launcher.isStarted && !isPatched(this.#vdso, functions)) {
      return null;
    }
    this.#clockReader ??= startClockReader();
    return this.#clockReader(functions);
  }

  async #findUncorrectedWait(watchMs: number): Promise<string | null> {
    if (this.#launcher.isStarted) {
      const description = await this.#launcher.request('clocks');
      return description === '' ? null : description;
    }
    let wait = this.#skewedWait;
    for (let watchedMs = 0; wait === undefined && watchedMs < watchMs; watchedMs += pollIntervalMs) {
      [wait] = this.#absoluteWaits();
      await sleep(pollIntervalMs);
    }
    return wait?.description ?? null;
  }
}

/** Rejects if ptrace is forbidden. The Perl helper needs it to correct absolute timeouts. */
async function checkPtrace(): Promise<void> {
  await exec('perl', ['-I/app/lib', '-MAgent::Clock', '-e', 'Agent::Clock::check_ptrace()']).catch((thrown: Error) => {
    if (!thrown.message.includes('ptrace: ')) {
      throw thrown;
    }
    throw new ChaosError('no-clock-faults', 'cannot skew clocks: the agent may not use ptrace', {
      remedy: "Allow ptrace in the engine's seccomp profile, or run without the clock nemesis.",
    });
  });
}

/** Writes a patch into a process, unless it has exited. */
function writePatch(pid: number, patch: readonly PatchPart[]): void {
  const mapping = findVdsoMapping(pid);
  if (mapping === null) {
    return;
  }
  for (const { offset, bytes } of patch) {
    writeMemory(mapping, offset, bytes);
  }
}

function formatPatchPart({ offset, bytes }: PatchPart): string {
  return `${offset}:${bytes.toString('hex')}`;
}

function isSkewed({ offsetNs, drift }: ClockShift): boolean {
  return offsetNs !== 0 || drift !== 0;
}

/**
 * The longest expected delay between reading the real time and writing a clock patch into a
 * process, in nanoseconds.
 */
const maxDelayNs = 10e6;

function realTimeNs(): { readonly wall: number; readonly monotonic: number } {
  return { wall: Date.now() * 1e6, monotonic: Number(process.hrtime.bigint()) };
}

function applyChange(since: ClockShifts, { rate = 1 + since.monotonic.drift, jumpMs = 0 }: ClockChange): ClockShifts {
  const now = realTimeNs();
  const wall = withRate(since.wall, now.wall, rate);
  return {
    wall: { ...wall, offsetNs: wall.offsetNs + jumpMs * 1e6 },
    monotonic: withRate(since.monotonic, now.monotonic, rate),
  };
}

/** Returns the shift that changes a clock's rate from now on without making it jump. */
function withRate({ anchorNs, offsetNs, drift }: ClockShift, nowNs: number, rate: number): ClockShift {
  const gainedNs = drift === 0 ? 0 : (nowNs - anchorNs) * drift;
  return { anchorNs: nowNs, offsetNs: offsetNs + gainedNs, drift: rate - 1 };
}

/** A child process that reports the time using clock functions copied from another process. */
type ClockReader = (functions: Buffer) => Promise<NodeTime>;

/** Perl that prints the monotonic and the wall clock, in seconds, for each line of its input. */
const clockReaderScript = '$| = 1; printf "%.9f %.9f\\n", clock_gettime(1), clock_gettime(0) while <STDIN>';

function startClockReader(): ClockReader {
  const child: ChildProcessWithoutNullStreams = spawn('perl', ['-MTime::HiRes=clock_gettime', '-e', clockReaderScript]);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const queryTime = async (): Promise<NodeTime> => {
    child.stdin.write('\n');
    // If the reader has exited, there is no line, and the wall clock is NaN.
    const { value = '' } = await lines.next();
    const [nowS = Number.NaN, wallS = Number.NaN] = value.split(' ').map(Number);
    return { nowNs: nowS * 1e9, wallMs: wallS * 1e3 };
  };

  // The reader's clock functions must not be overwritten while it is using them. Its first reply
  // shows that it has finished starting up and is idle.
  const started = queryTime();
  return async (functions) => {
    await started;
    const mapping = child.pid === undefined ? null : findVdsoMapping(child.pid);
    writeMemory(present(mapping, 'the clock reader process must be running'), 0, functions);
    return queryTime();
  };
}
