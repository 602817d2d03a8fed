import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { closeSync, openSync, readdirSync, readFileSync, readSync, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '../../../base/assert.ts';
import type { ClockChange } from '../../../base/conditions.ts';
import { ChaosError } from '../../../base/errors.ts';
import { serialQueue } from './in-order.ts';
import type { NodeProcesses } from './processes.ts';
import { type ClockShift, type ClockShifts, type NodeTime, trueClocks } from './protocol.ts';

/**
 * Skews the clocks seen by the node's processes, in any programming language. Programs read the time through the vDSO, a set of functions that the
 * kernel maps into every process. The agent patches those functions with the code in `node-image/machine-code`. Programs that make the system call
 * directly and 32-bit programs still see the true time. Waits timed by the kernel are also unaffected.
 */
export interface NodeClocks {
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
   * Restores the wall clocks. Monotonic clocks return to normal speed but keep their offset until the process exits, because they must never go
   * backwards.
   */
  repair(): void;
}

/** The interval in milliseconds between scans for new processes whose clocks have not been patched yet. */
const lookMs = 20;

export function nodeClocks(processes: NodeProcesses): NodeClocks {
  const inOrder = serialQueue();
  let shifts: ClockShifts | null = null;
  let vdso: Vdso | null = null;
  let witness: Witness | null = null;

  /**
   * Stops these processes, writes the clock shifts into their memory, and resumes them. Throws `clock-in-use` if a thread was stopped in the middle
   * of a clock function, because that call would see a mix of old and new state. The agent cannot wait for it, because the engine may have frozen it.
   */
  const install = async (pids: readonly number[], next: () => ClockShifts): Promise<void> => {
    vdso ??= readVdso();
    const functions = vdso;
    await processes.whileHalted(pids, () => {
      const mapped = pids.flatMap((pid) => mappingOf(pid) ?? []);
      if (mapped.some((mapping) => isInside(functions, mapping)))
        throw new ChaosError('clock-in-use', 'a thread was stopped in the middle of a clock function');
      shifts = next();
      for (const mapping of mapped) put(functions, mapping, shifts);
    });
  };

  const look = async (): Promise<void> => {
    const fresh = processes.ids().filter((pid) => {
      const mapping = mappingOf(pid);
      return vdso !== null && mapping !== null && !isShifted(vdso, mapping);
    });
    const current = present(shifts, 'the clocks were changed before');
    if (fresh.length > 0) await install(fresh, () => current);
  };

  const keepLooking = async (): Promise<void> => {
    for (;;) {
      await sleep(lookMs);
      // A process may exit while its clocks are being patched, or be using them. The next scan tries again.
      await inOrder(look).catch(() => undefined);
    }
  };

  return {
    change: (since, change) =>
      inOrder(async () => {
        const isFirst = shifts === null;
        await install(processes.ids(), () => changed(since, change));
        if (isFirst) void keepLooking();
        return present(shifts, 'they were just changed');
      }),
    read: () =>
      inOrder(async () => {
        const pid = (await processes.sight())?.pid;
        const mapping = pid === undefined ? null : mappingOf(pid);
        if (mapping === null) return null;
        witness ??= startWitness();
        return witness.timeBy(peek(mapping, 0, mapping.length));
      }),
    repair: () => {
      if (shifts === null || vdso === null) return;
      const monotonic = changedClock(shifts.monotonic, trueNs().monotonic, 1);
      // A fast clock keeps gaining time between the reading above and the write below. Add the most it can gain to the offset, so that no process
      // sees time go backwards.
      const ahead = { ...monotonic, offsetNs: monotonic.offsetNs + Math.max(0, shifts.monotonic.gain) * repairNs };
      for (const pid of processes.ids()) {
        const mapping = mappingOf(pid);
        if (mapping === null || !isShifted(vdso, mapping)) continue;
        poke(mapping, vdso.freeAt, encoded({ wall: trueClocks.wall, monotonic: ahead }));
      }
    },
  };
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

/**
 * How to patch the vDSO on each CPU architecture. `functions` names the clock functions, in the order in which `file` lists their replacements.
 * `jump` encodes the instruction that redirects a function to its replacement.
 */
const architectures: Readonly<Partial<Record<string, Architecture>>> = {
  x64: {
    file: 'clock-x86-64.bin',
    functions: ['__vdso_clock_gettime', '__vdso_gettimeofday', '__vdso_time'],
    jump: (distance) => {
      const bytes = Buffer.from([0xe9, 0, 0, 0, 0]);
      bytes.writeInt32LE(distance - bytes.length, 1);
      return bytes;
    },
  },
  arm64: {
    file: 'clock-arm64.bin',
    functions: ['__kernel_clock_gettime', '__kernel_gettimeofday'],
    jump: (distance) => {
      const bytes = Buffer.alloc(4);
      bytes.writeUInt32LE(0x14000000 + ((distance >> 2) & 0x3ffffff));
      return bytes;
    },
  },
};

interface Architecture {
  readonly file: string;
  readonly functions: readonly string[];
  /** Encodes a relative jump of `distance` bytes, measured from the start of the instruction. */
  readonly jump: (distance: number) => Buffer;
}

/** The patch for the vDSO clock functions, which are at the same offsets in every process. */
interface Vdso {
  readonly code: Buffer;
  /** The offset of the unused space at the end of the vDSO, where `code` is written. */
  readonly freeAt: number;
  readonly jumps: readonly { readonly at: number; readonly bytes: Buffer }[];
}

/**
 * The size in bytes of the clock shifts (anchor, offset and gain for both clocks), which are stored at the start of the injected code. A table with
 * the offset of each replacement function follows them.
 */
const shiftsLength = 48;

/** Reads the vDSO from the agent's own memory, where it is unpatched. */
function readVdso(): Vdso {
  const architecture = architectures[process.arch];
  const mapping = mappingOf(process.pid);
  if (architecture === undefined || mapping === null) {
    throw new ChaosError('no-clock-faults', `clocks cannot be changed on processors of the kind ${process.arch}`);
  }
  const image = peek(mapping, 0, mapping.length);
  const code = readFileSync(`/app/machine-code/${architecture.file}`);
  const { symbols, loadedEnd } = parseElf(image);
  const freeAt = Math.ceil(loadedEnd / 64) * 64;
  if (freeAt + code.length > image.length) {
    throw new ChaosError('no-clock-faults', `the vDSO of this kernel has only ${image.length - freeAt} unused bytes`);
  }
  const jumps = architecture.functions.flatMap((name, place) => {
    const at = symbols.get(name);
    if (at === undefined) return [];
    return [{ at, bytes: architecture.jump(freeAt + code.readUInt32LE(shiftsLength + 4 * place) - at) }];
  });
  if (jumps.length === 0)
    throw new ChaosError('no-clock-faults', 'the vDSO of this kernel has no known clock function');
  return { code, freeAt, jumps };
}

/** Parses a 64-bit ELF image. Returns its function offsets by name and the end of its loaded segments. */
function parseElf(image: Buffer): { readonly symbols: ReadonlyMap<string, number>; readonly loadedEnd: number } {
  const word = (at: number): number => Number(image.readBigUInt64LE(at));
  let loadedEnd = 0;
  let dynamicAt = 0;
  for (let place = 0; place < image.readUInt16LE(56); place++) {
    const header = word(32) + place * image.readUInt16LE(54);
    if (image.readUInt32LE(header) === 1) loadedEnd = Math.max(loadedEnd, word(header + 16) + word(header + 40));
    if (image.readUInt32LE(header) === 2) dynamicAt = word(header + 16);
  }
  const tags = new Map<number, number>();
  for (let at = dynamicAt; word(at) !== 0; at += 16) tags.set(word(at), word(at + 8));
  const [strings = 0, first = 0] = [tags.get(5), tags.get(6)];
  const symbols = new Map<string, number>();
  // The symbol table's length is not recorded. The string table follows it directly, so read symbols until the string table begins.
  for (let at = first; at < strings; at += 24) {
    const name = strings + image.readUInt32LE(at);
    symbols.set(image.toString('latin1', name, image.indexOf(0, name)), word(at + 8));
  }
  return { symbols, loadedEnd };
}

/** The location of the vDSO in a process's memory. */
interface Mapping {
  readonly pid: number;
  readonly start: number;
  readonly length: number;
}

/** Finds a process's vDSO mapping. Returns null if the process has exited or is 32-bit. */
function mappingOf(pid: number): Mapping | null {
  try {
    const found = /^([0-9a-f]{9,})-([0-9a-f]+) .*\[vdso\]$/m.exec(readFileSync(`/proc/${pid}/maps`, 'latin1'));
    if (found === null) return null;
    const start = Number.parseInt(found[1] ?? '', 16);
    return { pid, start, length: Number.parseInt(found[2] ?? '', 16) - start };
  } catch {
    return null;
  }
}

function put({ code, freeAt, jumps }: Vdso, mapping: Mapping, shifts: ClockShifts): void {
  poke(mapping, freeAt, Buffer.concat([encoded(shifts), code.subarray(shiftsLength)]));
  for (const { at, bytes } of jumps) poke(mapping, at, bytes);
}

function isShifted({ jumps }: Vdso, mapping: Mapping): boolean {
  return jumps.every(({ at, bytes }) => peek(mapping, at, bytes.length).equals(bytes));
}

/**
 * Whether patching this stopped process now would overwrite code that one of its threads is executing. That code is either our replacement functions,
 * or the first bytes of a vDSO function, where the jump is written.
 */
function isInside({ code, freeAt, jumps }: Vdso, { pid, start }: Mapping): boolean {
  return threadAddresses(pid).some((address) => {
    const place = address - start;
    return (
      (place >= freeAt && place < freeAt + code.length) ||
      jumps.some(({ at, bytes }) => place > at && place < at + bytes.length)
    );
  });
}

/** Returns each thread's instruction pointer. */
function threadAddresses(pid: number): number[] {
  return readdirSync(`/proc/${pid}/task`).map((thread) => {
    const fields = readFileSync(`/proc/${pid}/task/${thread}/syscall`, 'latin1').trim().split(' ');
    return Number.parseInt(fields.at(-1) ?? '', 16);
  });
}

function encoded({ wall, monotonic }: ClockShifts): Buffer {
  const bytes = Buffer.alloc(shiftsLength);
  for (const [place, { anchorNs, offsetNs, gain }] of [wall, monotonic].entries()) {
    bytes.writeBigInt64LE(BigInt(Math.round(anchorNs)), place * 24);
    bytes.writeBigInt64LE(BigInt(Math.round(offsetNs)), place * 24 + 8);
    bytes.writeBigInt64LE(BigInt(Math.round(gain * 2 ** 32)), place * 24 + 16);
  }
  return bytes;
}

function peek({ pid, start }: Mapping, at: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  withMemory(pid, 'r', (memory) => readSync(memory, bytes, 0, length, start + at));
  return bytes;
}

function poke({ pid, start }: Mapping, at: number, bytes: Buffer): void {
  withMemory(pid, 'r+', (memory) => writeSync(memory, bytes, 0, bytes.length, start + at));
}

function withMemory(pid: number, flags: 'r' | 'r+', use: (memory: number) => number): void {
  const memory = openSync(`/proc/${pid}/mem`, flags);
  try {
    use(memory);
  } finally {
    closeSync(memory);
  }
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
