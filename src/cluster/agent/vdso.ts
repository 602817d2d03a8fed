// Patches the vDSO, the small library with the clock functions that the kernel maps into every
// process. The patch puts our own clock functions, with the shifts (offset and drift) that they
// apply, into the unused space at the end of the vDSO, and overwrites the start of each original
// with a jump:
//
//   | ... clock_gettime: jump ... | shifts | offsets of the replacements | replacements |
//   0                             freeOffset
//
// Writes go through `/proc/PID/mem`, which gives that process a private copy of the page.

import { readFileSync, readSync, writeSync } from 'node:fs';
import { ChaosError } from '../../base/errors.ts';
import { openFile } from '../../base/real/open-file.ts';
import { listOrEmpty, readOrEmpty } from './processes.ts';
import type { ClockShifts } from './protocol.ts';
import type { Processor } from './system-calls.ts';

/** Instructions of arm64: HINT with any number, and the one that is called `bti c`. */
const [hint, hintMask, btiC] = [0xd503201f, 0xfffff01f, 0xd503245f];

/**
 * How to patch the vDSO on each CPU architecture. `functions` names the clock functions, in the
 * order in which the machine code lists their replacements. `jump` encodes the instruction that
 * redirects a function to its replacement.
 */
export const architectures: Readonly<Partial<Record<string, Architecture>>> = {
  x64: {
    processor: 'x86-64',
    functions: ['__vdso_clock_gettime', '__vdso_gettimeofday', '__vdso_time'],
    jump: (distance) => {
      // JMP: an opcode, and the distance from the end of the instruction.
      const bytes = Buffer.from([0xe9, 0, 0, 0, 0]);
      bytes.writeInt32LE(distance - bytes.length, 1);
      return bytes;
    },
  },
  arm64: {
    processor: 'arm64',
    functions: ['__kernel_clock_gettime', '__kernel_gettimeofday'],
    jump: (distance, original) => {
      // With branch protection, a function begins with a hint on which calls must land. It may
      // also sign the return address, so it is replaced by one that does not.
      const isProtected = (original.readUInt32LE() & hintMask) >>> 0 === hint;
      const landingPad = isProtected ? [btiC] : [];
      // B: an opcode in the upper 6 bits, and the distance in 4-byte words in the lower 26.
      const branch = 0x14000000 + (((distance >> 2) - landingPad.length) & 0x3ffffff);
      return Buffer.from(Uint32Array.of(...landingPad, branch).buffer);
    },
  },
};

interface Architecture {
  readonly processor: Processor;
  readonly functions: readonly string[];
  /** Encodes the new start of a function whose code is `original`: a jump of `distance` bytes. */
  readonly jump: (distance: number, original: Buffer) => Buffer;
}

/** The patch for the vDSO clock functions, which are at the same offsets in every process. */
export interface Vdso {
  readonly processor: Processor;
  /**
   * The prebuilt machine code: space for the shifts, the table of offsets, and the replacements.
   */
  readonly code: Buffer;
  /** The offset of the unused space at the end of the vDSO, where `code` is written. */
  readonly freeOffset: number;
  readonly jumps: readonly PatchPart[];
}

/** Bytes to be written at an offset in the vDSO. */
export interface PatchPart {
  readonly offset: number;
  readonly bytes: Buffer;
}

/**
 * The size in bytes of the clock shifts (anchor, offset and drift for the wall clock and the
 * monotonic clock), which are stored at the start of the injected code. A table with the offset of
 * each replacement function follows them.
 *
 * At real time t, a shifted clock reads `t + offsetNs + (t - anchorNs) * drift`.
 */
const shiftsLength = 48;
const codeAlignmentBytes = 64;

/** Works out where the patch goes, by reading the agent's own vDSO, which is never patched. */
export function readVdso(): Vdso {
  const architecture = architectures[process.arch];
  const mapping = findVdsoMapping(process.pid);
  if (architecture === undefined || mapping === null) {
    throw new ChaosError('no-clock-faults', `clock faults are not supported on the CPU architecture ${process.arch}`);
  }

  const image = readMemory(mapping, 0, mapping.length);
  const { processor } = architecture;
  const code = readFileSync(`/app/machine-code/clock-${processor}.bin`);
  const { symbols, loadedEnd } = parseElf(image);
  const freeOffset = Math.ceil(loadedEnd / codeAlignmentBytes) * codeAlignmentBytes;
  if (freeOffset + code.length > image.length) {
    throw new ChaosError('no-clock-faults', `the kernel's vDSO has only ${image.length - freeOffset} unused bytes`);
  }

  const jumps = architecture.functions.flatMap((name, index) => {
    const offset = symbols.get(name);
    if (offset === undefined) {
      return [];
    }
    const replacementOffset = freeOffset + code.readUInt32LE(shiftsLength + 4 * index);
    return [{ offset, bytes: architecture.jump(replacementOffset - offset, image.subarray(offset)) }];
  });
  if (jumps.length === 0) {
    throw new ChaosError('no-clock-faults', 'the vDSO of this kernel has no known clock function');
  }
  return { processor, code, freeOffset, jumps };
}

/** The layout of a 64-bit ELF image, from elf(5): offsets of fields, sizes and type codes. */
const elf = {
  header: { segmentTable: 32, segmentBytes: 54, segmentCount: 56 },
  segment: { address: 16, memoryBytes: 40 },
  segmentType: { load: 1, dynamic: 2 },
  dynamicEntry: { value: 8, sizeBytes: 16 },
  dynamicTag: { stringTable: 5, symbolTable: 6 },
  symbol: { value: 8, sizeBytes: 24 },
};

/**
 * Parses a 64-bit ELF image. Returns its function offsets by name and the end of its loaded
 * segments.
 */
function parseElf(image: Buffer): { readonly symbols: ReadonlyMap<string, number>; readonly loadedEnd: number } {
  const readUint64 = (offset: number): number => Number(image.readBigUInt64LE(offset));

  let loadedEnd = 0;
  let dynamicOffset = 0;
  for (let index = 0; index < image.readUInt16LE(elf.header.segmentCount); index++) {
    const segment = readUint64(elf.header.segmentTable) + index * image.readUInt16LE(elf.header.segmentBytes);
    const type = image.readUInt32LE(segment);
    const address = readUint64(segment + elf.segment.address);
    if (type === elf.segmentType.load) {
      loadedEnd = Math.max(loadedEnd, address + readUint64(segment + elf.segment.memoryBytes));
    } else if (type === elf.segmentType.dynamic) {
      dynamicOffset = address;
    }
  }

  // The dynamic segment says where the symbols and their names are.
  const tags = new Map<number, number>();
  for (let offset = dynamicOffset; readUint64(offset) !== 0; offset += elf.dynamicEntry.sizeBytes) {
    tags.set(readUint64(offset), readUint64(offset + elf.dynamicEntry.value));
  }
  const stringTable = tags.get(elf.dynamicTag.stringTable) ?? 0;
  const symbolTable = tags.get(elf.dynamicTag.symbolTable) ?? 0;

  const symbols = new Map<string, number>();
  // The symbol table's length is not recorded. The string table follows it directly, so read
  // symbols until the string table begins.
  for (let offset = symbolTable; offset < stringTable; offset += elf.symbol.sizeBytes) {
    const nameStart = stringTable + image.readUInt32LE(offset);
    const nameEnd = image.indexOf(0, nameStart);
    symbols.set(image.toString('latin1', nameStart, nameEnd), readUint64(offset + elf.symbol.value));
  }
  return { symbols, loadedEnd };
}

/** The location of the vDSO in a process's memory. */
interface VdsoMapping {
  readonly pid: number;
  readonly start: number;
  readonly length: number;
}

/** Finds a process's vDSO mapping. Returns null if the process has exited or is 32-bit. */
export function findVdsoMapping(pid: number): VdsoMapping | null {
  try {
    // The line is `START-END ... [vdso]`. A 32-bit process has addresses of at most eight digits.
    const match = /^([0-9a-f]{9,})-([0-9a-f]+) .*\[vdso\]$/m.exec(readFileSync(`/proc/${pid}/maps`, 'latin1'));
    if (match === null) {
      return null;
    }
    const start = Number.parseInt(match[1]!, 16);
    const end = Number.parseInt(match[2]!, 16);
    return { pid, start, length: end - start };
  } catch {
    return null;
  }
}

/**
 * Copies a process's vDSO. Returns null if the process is 32-bit, or if the copy may be incomplete
 * because the process has exited or executed another program in the meantime.
 */
export function copyVdso(pid: number): Buffer | null {
  const mapping = findVdsoMapping(pid);
  if (mapping === null) {
    return null;
  }
  const copy = readMemory(mapping, 0, mapping.length);
  return isCurrent(mapping) ? copy : null;
}

/** Whether the mapping still exists. It ends when its process exits or executes another program. */
function isCurrent({ pid, start }: VdsoMapping): boolean {
  return findVdsoMapping(pid)?.start === start;
}

/**
 * Returns the patch that gives a process these clock shifts, in write order: first the code, then
 * the jumps to it.
 */
export function buildPatch({ code, freeOffset, jumps }: Vdso, shifts: ClockShifts): readonly PatchPart[] {
  return [{ offset: freeOffset, bytes: Buffer.concat([encodeShifts(shifts), code.subarray(shiftsLength)]) }, ...jumps];
}

/** Whether a copy of a process's vDSO has the jumps to the replacement functions. */
export function isPatched({ jumps }: Vdso, copy: Buffer): boolean {
  return jumps.every(({ offset, bytes }) => copy.subarray(offset, offset + bytes.length).equals(bytes));
}

/**
 * Whether patching this stopped process now would overwrite code that one of its threads is
 * executing. That code is either our replacement functions, or the first bytes of a vDSO function,
 * where the jump is written.
 */
export function isExecutingPatchArea({ code, freeOffset, jumps }: Vdso, { pid, start }: VdsoMapping): boolean {
  return instructionPointers(pid).some((address) => {
    const instructionOffset = address - start;
    return (
      (instructionOffset >= freeOffset && instructionOffset < freeOffset + code.length) ||
      jumps.some(({ offset, bytes }) => instructionOffset > offset && instructionOffset < offset + bytes.length)
    );
  });
}

/** Returns each thread's instruction pointer, or NaN for one that is running or has exited. */
function instructionPointers(pid: number): number[] {
  return listOrEmpty(`/proc/${pid}/task`).map((thread) => {
    const fields = readOrEmpty(`/proc/${pid}/task/${thread}/syscall`).trim().split(' ');
    return Number.parseInt(fields.at(-1)!, 16);
  });
}

/** Encodes three 64-bit integers for each clock. The drift has 32 bits after the binary point. */
function encodeShifts({ wall, monotonic }: ClockShifts): Buffer {
  const bytes = Buffer.alloc(shiftsLength);
  const words = [wall, monotonic].flatMap(({ anchorNs, offsetNs, drift }) => [anchorNs, offsetNs, drift * 2 ** 32]);
  for (const [index, word] of words.entries()) {
    bytes.writeBigInt64LE(BigInt(Math.round(word)), 8 * index);
  }
  return bytes;
}

export function readMemory(mapping: VdsoMapping, offset: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  withMemory(mapping, 'r', (fd) => readSync(fd, bytes, 0, length, mapping.start + offset));
  return bytes;
}

export function writeMemory(mapping: VdsoMapping, offset: number, bytes: Buffer): void {
  withMemory(mapping, 'r+', (fd) => writeSync(fd, bytes, 0, bytes.length, mapping.start + offset));
}

/** Does nothing if the mapping has ended. Throws `no-clock-faults` if the kernel refuses access. */
function withMemory(mapping: VdsoMapping, flags: 'r' | 'r+', use: (fd: number) => number): void {
  try {
    using memory = openFile(`/proc/${mapping.pid}/mem`, flags);
    use(memory.fd);
  } catch (cause) {
    if (!isCurrent(mapping)) {
      return;
    }
    throw new ChaosError(
      'no-clock-faults',
      `cannot patch the clock functions of a process: ${(cause as Error).message}`,
      {
        remedy:
          'The kernel must allow writes to /proc/PID/mem (proc_mem.force_override=always). Otherwise run without the clock nemesis.',
        cause,
      },
    );
  }
}
