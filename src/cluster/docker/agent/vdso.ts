import { closeSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';
import { ChaosError } from '../../../base/errors.ts';
import { listOrEmpty, readOrEmpty } from './processes.ts';
import type { ClockShifts } from './protocol.ts';
import type { Processor } from './system-calls.ts';

/**
 * How to patch the vDSO on each CPU architecture. `functions` names the clock functions, in the order in which the machine code lists their replacements.
 * `jump` encodes the instruction that redirects a function to its replacement.
 */
const architectures: Readonly<Partial<Record<string, Architecture>>> = {
  x64: {
    processor: 'x86-64',
    functions: ['__vdso_clock_gettime', '__vdso_gettimeofday', '__vdso_time'],
    jump: (distance) => {
      const bytes = Buffer.from([0xe9, 0, 0, 0, 0]);
      bytes.writeInt32LE(distance - bytes.length, 1);
      return bytes;
    },
  },
  arm64: {
    processor: 'arm64',
    functions: ['__kernel_clock_gettime', '__kernel_gettimeofday'],
    jump: (distance) => {
      const bytes = Buffer.alloc(4);
      bytes.writeUInt32LE(0x14000000 + ((distance >> 2) & 0x3ffffff));
      return bytes;
    },
  },
};

interface Architecture {
  readonly processor: Processor;
  readonly functions: readonly string[];
  /** Encodes a relative jump of `distance` bytes, measured from the start of the instruction. */
  readonly jump: (distance: number) => Buffer;
}

/** The patch for the vDSO clock functions, which are at the same offsets in every process. */
export interface Vdso {
  readonly processor: Processor;
  readonly code: Buffer;
  /** The offset of the unused space at the end of the vDSO, where `code` is written. */
  readonly freeAt: number;
  readonly jumps: readonly PatchPart[];
}

/** Bytes to be written at an offset in the vDSO. */
export interface PatchPart {
  readonly at: number;
  readonly bytes: Buffer;
}

/**
 * The size in bytes of the clock shifts (anchor, offset and gain for both clocks), which are stored at the start of the injected code. A table with
 * the offset of each replacement function follows them.
 */
const shiftsLength = 48;

/** Reads the vDSO from the agent's own memory, where it is unpatched. */
export function readVdso(): Vdso {
  const architecture = architectures[process.arch];
  const mapping = mappingOf(process.pid);
  if (architecture === undefined || mapping === null) {
    throw new ChaosError('no-clock-faults', `clocks cannot be changed on processors of the kind ${process.arch}`);
  }
  const image = peek(mapping, 0, mapping.length);
  const { processor } = architecture;
  const code = readFileSync(`/app/machine-code/clock-${processor}.bin`);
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
  return { processor, code, freeAt, jumps };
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
export function mappingOf(pid: number): Mapping | null {
  try {
    const found = /^([0-9a-f]{9,})-([0-9a-f]+) .*\[vdso\]$/m.exec(readFileSync(`/proc/${pid}/maps`, 'latin1'));
    if (found === null) return null;
    const start = Number.parseInt(found[1] ?? '', 16);
    return { pid, start, length: Number.parseInt(found[2] ?? '', 16) - start };
  } catch {
    return null;
  }
}

/** Returns the patch that gives a process these clock shifts, in write order: first the code, then the jumps to it. */
export function patchOf({ code, freeAt, jumps }: Vdso, shifts: ClockShifts): readonly PatchPart[] {
  return [{ at: freeAt, bytes: Buffer.concat([encoded(shifts), code.subarray(shiftsLength)]) }, ...jumps];
}

export function isShifted({ jumps }: Vdso, mapping: Mapping): boolean {
  return jumps.every(({ at, bytes }) => peek(mapping, at, bytes.length).equals(bytes));
}

/**
 * Whether patching this stopped process now would overwrite code that one of its threads is executing. That code is either our replacement functions,
 * or the first bytes of a vDSO function, where the jump is written.
 */
export function isInside({ code, freeAt, jumps }: Vdso, { pid, start }: Mapping): boolean {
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
  return listOrEmpty(`/proc/${pid}/task`).map((thread) => {
    const fields = readOrEmpty(`/proc/${pid}/task/${thread}/syscall`).trim().split(' ');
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

export function peek({ pid, start }: Mapping, at: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  withMemory(pid, 'r', (memory) => readSync(memory, bytes, 0, length, start + at));
  return bytes;
}

export function poke({ pid, start }: Mapping, at: number, bytes: Buffer): void {
  withMemory(pid, 'r+', (memory) => writeSync(memory, bytes, 0, bytes.length, start + at));
}

/** Does nothing if the process has ended, as it may at any moment. Throws `no-clock-faults` if the kernel refuses the access. */
function withMemory(pid: number, flags: 'r' | 'r+', use: (memory: number) => number): void {
  let memory: number | null = null;
  try {
    memory = openSync(`/proc/${pid}/mem`, flags);
    use(memory);
  } catch (cause) {
    if (mappingOf(pid) === null) return;
    throw new ChaosError(
      'no-clock-faults',
      `the clock functions of a process cannot be changed: ${(cause as Error).message}`,
      {
        remedy:
          'The kernel must allow writes to /proc/PID/mem (proc_mem.force_override=always). Otherwise leave out the nemesis clock.',
        cause,
      },
    );
  } finally {
    if (memory !== null) closeSync(memory);
  }
}
