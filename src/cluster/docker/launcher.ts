import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type Docker from 'dockerode';
import { ChaosError } from '../../base/errors.ts';
import {
  absoluteFutexCommands,
  futexCommandBits,
  type Processor,
  processors,
  systemCalls,
} from './agent/system-calls.ts';
import { nodeImageFolder } from './images/images.ts';

/**
 * The path of the launcher in the node's container. The launcher is a small executable that sets up the interception of system calls and then runs
 * the node's program. The agent recognizes the node's process by this path.
 */
export const launcherPath = '/raft-chaos-launch';

/** The faults that a run needs to intercept system calls for. Each slows those calls down. With neither, nodes start without the launcher. */
export interface Intercepted {
  /** Disk calls, so that the agent can make the disk slow, full or faulty, and undo unsynced writes. */
  readonly disks: boolean;
  /** Waits until a point in time, so that the agent can convert that point from a wrong clock to the true one. */
  readonly clocks: boolean;
}

export function needsLauncher({ disks, clocks }: Intercepted): boolean {
  return disks || clocks;
}

/**
 * Rewrites a container's settings so that its original entrypoint and arguments run under the launcher. Also returns the launcher, keyed by its path
 * in the container. Rejects with `cannot-launch` if there is no launcher for the image's processor or no program to run.
 */
export async function launched(
  docker: Docker,
  create: Docker.ContainerCreateOptions,
  command: readonly string[] | undefined,
  intercepted: Intercepted,
): Promise<{ readonly create: Docker.ContainerCreateOptions; readonly files: Readonly<Record<string, Buffer>> }> {
  const [{ Architecture, Config }, { Arch }] = await Promise.all([
    docker.getImage(create.Image ?? '').inspect(),
    docker.version(),
  ]);
  const processor = processors.find((each) => machines[each].inDocker === Architecture);
  // An image for another processor runs in an emulator, whose system calls are not those of the program.
  if (processor === undefined || Architecture !== Arch)
    throw cannotLaunch(`${create.Image} is an image for ${Architecture}, on an engine for ${Arch}`);
  const entrypoint = wordsOf(create.Entrypoint ?? Config.Entrypoint);
  // As in Docker, overriding the entrypoint also discards the image's default command.
  const given = command ?? create.Cmd ?? (create.Entrypoint === undefined ? Config.Cmd : []);
  const words = [...entrypoint, ...wordsOf(given)];
  if (words.length === 0) throw cannotLaunch(`${create.Image} names no program`);
  return {
    create: { ...create, Entrypoint: [launcherPath], Cmd: words },
    files: { [launcherPath]: await launcherFile(processor, intercepted) },
  };
}

/** Explains why the launcher has ended in place of the node's program, since it prints nothing. Returns null if its exit code does not show that. */
export async function launcherFailure(container: Docker.Container): Promise<string | null> {
  const { Path, Args, State } = await container.inspect();
  if (Path !== launcherPath || State.Running) return null;
  if (State.ExitCode === 127) return `the launcher found no program ${Args[0]} that it could run`;
  return State.ExitCode === 125 ? "the container's own seccomp profile forbids the launcher's filter" : null;
}

function wordsOf(given: readonly string[] | string | null | undefined): readonly string[] {
  return typeof given === 'string' ? [given] : (given ?? []);
}

function cannotLaunch(why: string): ChaosError {
  return new ChaosError('cannot-launch', `the nemeses disk, power and clock cannot hurt this system: ${why}`, {
    remedy: "They need an image for the engine's own processor, x86-64 or arm64. Leave them out, or use another image.",
  });
}

/** The names of each processor in Docker and in seccomp filters. */
const machines: Readonly<Record<Processor, { readonly inDocker: string; readonly inFilters: number }>> = {
  'x86-64': { inDocker: 'amd64', inFilters: 0xc000003e },
  arm64: { inDocker: 'arm64', inFilters: 0xc00000b7 },
};

/** Returns the launcher executable. It consists of the machine code followed by a seccomp filter, which selects the system calls to intercept. */
export async function launcherFile(processor: Processor, intercepted: Intercepted): Promise<Buffer> {
  const code = await readFile(join(nodeImageFolder, 'machine-code', `launch-${processor}.bin`));
  const instructions = filter(processor, intercepted);
  const count = Buffer.alloc(8);
  count.writeUInt16LE(instructions.length);
  const bytes = Buffer.alloc(pageBytes);
  Buffer.concat([code, count, ...instructions]).copy(bytes);
  return bytes;
}

const pageBytes = 4096;

/** Names of system calls, as in `node-image/system-calls.txt`. */
const calls = {
  /** The agent delays the start of the node's program until it is ready, and gives each new program the node's wrong clocks. */
  starts: ['execve', 'execveat'],
  /** Calls that write to a file descriptor. */
  writes: ['write', 'pwrite64', 'writev', 'pwritev', 'pwritev2'],
  otherDiskCalls: [
    ...['fsync', 'fdatasync', 'truncate', 'ftruncate', 'rename', 'unlink', 'sync'],
    ...['unlinkat', 'renameat', 'fallocate', 'syncfs', 'renameat2', 'msync', 'copy_file_range'],
  ],
  /** Asynchronous I/O, which cannot be intercepted. These calls fail with ENOSYS, so programs fall back to the calls above. */
  refused: ['io_setup', 'io_uring_setup'],
  /** Calls whose time is a point in time if the lowest bit of their second argument is set. */
  timers: ['clock_nanosleep', 'timerfd_settime', 'timer_settime'],
};

/** The upper half of the sixth argument of a wait that `node-image/lib/Agent/Clock.pm` has corrected. */
const correctedMark = 0x72616674;

/** Builds the seccomp filter as classic BPF. */
function filter(processor: Processor, { disks, clocks }: Intercepted): readonly Buffer[] {
  const [load, and, isEqual, isGreater, hasBit, answer] = [0x20, 0x54, 0x15, 0x25, 0x45, 0x06];
  const allow = instruction(answer, 0x7fff0000);
  const ask = instruction(answer, 0x7fc00000);
  const refuse = instruction(answer, 0x00050000 + 38);
  const when = (test: number, operand: number, ...then: readonly Buffer[]): Buffer[] => [
    instruction(test, operand, then.length),
    ...then,
  ];
  const numbers = systemCalls(nodeImageFolder, processor);
  const each = (names: readonly string[], ...then: readonly Buffer[]): Buffer[] =>
    names.flatMap((name) => numbers.get(name) ?? []).flatMap((number) => when(isEqual, number, ...then));
  // The filter's input, `struct seccomp_data`, holds the system call number, the architecture, the instruction pointer and the arguments.
  const lowerHalf = (argument: number): Buffer => instruction(load, 16 + 8 * argument);
  const upperHalf = (argument: number): Buffer => instruction(load, 20 + 8 * argument);
  const unlessCorrected = [upperHalf(5), ...when(isEqual, correctedMark, allow)];
  const diskCalls = [
    // Intercept a write only if its file descriptor is greater than 2, so that disk faults never affect stdin, stdout or stderr.
    ...each(calls.writes, lowerHalf(0), ...when(isGreater, 2, ask), allow),
    ...each(calls.otherDiskCalls, ask),
    ...each(calls.refused, refuse),
  ];
  const hasTime = [lowerHalf(3), ...when(isGreater, 0, ask), upperHalf(3), ...when(isGreater, 0, ask), allow];
  const futexWaits = absoluteFutexCommands.flatMap((command) => when(isEqual, command, ...hasTime));
  const waits = [
    ...each(['futex'], ...unlessCorrected, lowerHalf(1), instruction(and, futexCommandBits), ...futexWaits, allow),
    ...each(calls.timers, ...unlessCorrected, lowerHalf(1), ...when(hasBit, 1, ask), allow),
  ];
  const ownCalls = [
    instruction(load, 0),
    ...each(calls.starts, ask),
    ...(clocks ? waits : []),
    ...(disks ? diskCalls : []),
  ];
  return [instruction(load, 4), ...when(isEqual, machines[processor].inFilters, ...ownCalls), allow];
}

/** Encodes a BPF instruction: a 2-byte opcode, how many instructions to skip if a test holds and if it fails, and a 4-byte operand. */
function instruction(operation: number, operand: number, skippedIfFalse = 0): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeUInt16LE(operation);
  bytes.writeUInt8(skippedIfFalse, 3);
  bytes.writeUInt32LE(operand, 4);
  return bytes;
}
