import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type Docker from 'dockerode';
import { ChaosError } from '../../base/errors.ts';
import {
  absoluteFutexCommands,
  futexCommandBits,
  type Processor,
  processors,
  readSyscallNumbers,
} from '../agent/system-calls.ts';
import { nodeImageFolder } from './images/images.ts';

/**
 * The path of the launcher in the node's container. The launcher is a small executable that sets up
 * the interception of system calls and then runs the node's program. The agent recognizes the
 * node's process by this path.
 */
export const launcherPath = '/raft-chaos-launch';

/**
 * Which kinds of system calls are intercepted in a node. Interception slows them down. If neither
 * is set, the node's program is started directly.
 */
export interface InterceptedSyscalls {
  /**
   * Disk calls, so that the agent can make the disk slow, full or faulty, and undo unsynced writes.
   */
  readonly disks: boolean;
  /**
   * Waits with absolute timeouts, so that the agent can convert each timeout from the skewed clock
   * to the real one.
   */
  readonly clocks: boolean;
}

export function needsLauncher({ disks, clocks }: InterceptedSyscalls): boolean {
  return disks || clocks;
}

/**
 * Rewrites a container's settings so that its original entrypoint and arguments run under the
 * launcher. Also returns the launcher, keyed by its path in the container. Rejects with
 * `cannot-launch` if there is no launcher for the image's architecture or no program to run.
 */
export async function withLauncher(
  docker: Docker,
  create: Docker.ContainerCreateOptions,
  command: readonly string[] | undefined,
  intercepted: InterceptedSyscalls,
): Promise<{ readonly create: Docker.ContainerCreateOptions; readonly files: Readonly<Record<string, Buffer>> }> {
  const [{ Architecture, Config }, { Arch }] = await Promise.all([
    docker.getImage(create.Image ?? '').inspect(),
    docker.version(),
  ]);
  const processor = processors.find((candidate) => architectureIds[candidate].docker === Architecture);
  // An image for another architecture runs in an emulator, whose system calls are not those of the
  // program.
  if (processor === undefined || Architecture !== Arch) {
    throw cannotLaunchError(`${create.Image} is built for ${Architecture}, and the Docker engine runs on ${Arch}`);
  }
  const entrypoint = toArgv(create.Entrypoint ?? Config.Entrypoint);
  // As in Docker, overriding the entrypoint also discards the image's default command.
  const args = command ?? create.Cmd ?? (create.Entrypoint === undefined ? Config.Cmd : []);
  const argv = [...entrypoint, ...toArgv(args)];
  if (argv.length === 0) {
    throw cannotLaunchError(`${create.Image} has no entrypoint or command`);
  }
  return {
    create: { ...create, Entrypoint: [launcherPath], Cmd: argv },
    files: { [launcherPath]: await launcherFile(processor, intercepted) },
  };
}

/** Runs its arguments every `$0` seconds until they fail, and passes SIGTERM on. */
const scheduleScript = `trap 'kill $job 2>/dev/null; wait $job; exit 0' TERM
while :; do sleep "$0" & timer=$!; "$@" & job=$!; wait $job || exit; wait $timer; done`;

/** Makes a container repeat its program as a cron job. */
export async function withSchedule(
  docker: Docker,
  create: Docker.ContainerCreateOptions,
  intervalMs: number,
): Promise<Docker.ContainerCreateOptions> {
  const { Config } = await docker.getImage(create.Image ?? '').inspect();
  return {
    ...create,
    Entrypoint: [
      '/bin/sh',
      '-c',
      scheduleScript,
      String(intervalMs / 1000),
      ...toArgv(create.Entrypoint ?? Config.Entrypoint),
    ],
    Cmd: create.Cmd ?? (create.Entrypoint === undefined ? Config.Cmd : []),
  };
}

/**
 * Describes an exit code of the wrapper that intercepts system calls, which prints no errors
 * itself. Returns null for other exits.
 */
export async function launcherFailure(container: Docker.Container): Promise<string | null> {
  const { Path, Args, State } = await container.inspect();
  if (Path !== launcherPath || State.Running) {
    return null;
  }
  if (State.ExitCode === 127) {
    return `cannot execute the entrypoint ${Args[0]}: not found or not executable`;
  }
  return State.ExitCode === 125 ? "the container's seccomp profile forbids intercepting system calls" : null;
}

function toArgv(args: readonly string[] | string | null | undefined): readonly string[] {
  return typeof args === 'string' ? [args] : (args ?? []);
}

function cannotLaunchError(reason: string): ChaosError {
  return new ChaosError('cannot-launch', `cannot inject disk, power or clock faults: ${reason}`, {
    remedy: "These nemeses require an image for the engine's native architecture, x86-64 or arm64.",
  });
}

/** The names of each architecture in Docker and in seccomp filters. */
const architectureIds: Readonly<Record<Processor, { readonly docker: string; readonly seccomp: number }>> = {
  'x86-64': { docker: 'amd64', seccomp: 0xc000003e },
  arm64: { docker: 'arm64', seccomp: 0xc00000b7 },
};

/**
 * Returns the launcher executable. It consists of the machine code followed by a seccomp filter,
 * which selects the system calls to intercept.
 */
export async function launcherFile(processor: Processor, intercepted: InterceptedSyscalls): Promise<Buffer> {
  const code = await readFile(join(nodeImageFolder, 'machine-code', `launch-${processor}.bin`));
  const instructions = buildSeccompFilter(processor, intercepted);
  const count = Buffer.alloc(8);
  count.writeUInt16LE(instructions.length);
  const bytes = Buffer.alloc(pageBytes);
  Buffer.concat([code, count, ...instructions]).copy(bytes);
  return bytes;
}

const pageBytes = 4096;

/** Names of system calls, as in `node-image/system-calls.txt`. */
const syscalls = {
  /**
   * Intercepted so that the agent can hold back the node's program until fault injection is ready,
   * and skew the clocks of each new program.
   */
  exec: ['execve', 'execveat'],
  /** Calls that write to a file descriptor. */
  writes: ['write', 'pwrite64', 'writev', 'pwritev', 'pwritev2'],
  otherDiskCalls: [
    ...['fsync', 'fdatasync', 'truncate', 'ftruncate', 'rename', 'unlink', 'sync'],
    ...['unlinkat', 'renameat', 'fallocate', 'syncfs', 'renameat2', 'msync', 'copy_file_range'],
  ],
  /**
   * Asynchronous I/O, which cannot be intercepted. These calls fail with ENOSYS, so programs fall
   * back to the calls above.
   */
  asyncIo: ['io_setup', 'io_uring_setup'],
  /** Calls whose timeout is absolute if the lowest bit of their second argument is set. */
  timers: ['clock_nanosleep', 'timerfd_settime', 'timer_settime'],
};

/**
 * Marks a wait system call whose timeout `node-image/lib/Agent/Clock.pm` has already corrected.
 * Stored in the upper half of the sixth argument.
 */
const correctedMarker = 0x72616674;

/** Builds the seccomp filter as classic BPF. */
function buildSeccompFilter(processor: Processor, { disks, clocks }: InterceptedSyscalls): readonly Buffer[] {
  const load = 0x20;
  const and = 0x54;
  const isEqual = 0x15;
  const isGreater = 0x25;
  const hasBit = 0x45;
  const returnOpcode = 0x06;
  const allow = instruction(returnOpcode, 0x7fff0000);
  const notify = instruction(returnOpcode, 0x7fc00000);
  const failWithEnosys = instruction(returnOpcode, 0x00050000 + 38);
  const when = (test: number, operand: number, ...then: readonly Buffer[]): Buffer[] => [
    instruction(test, operand, then.length),
    ...then,
  ];
  const syscallNumbers = readSyscallNumbers(nodeImageFolder, processor);
  const matchSyscalls = (names: readonly string[], ...then: readonly Buffer[]): Buffer[] =>
    names.flatMap((name) => syscallNumbers.get(name) ?? []).flatMap((number) => when(isEqual, number, ...then));
  // The filter's input, `struct seccomp_data`, holds the system call number, the architecture, the
  // instruction pointer and the arguments.
  const lowerHalf = (argument: number): Buffer => instruction(load, 16 + 8 * argument);
  const upperHalf = (argument: number): Buffer => instruction(load, 20 + 8 * argument);
  const allowIfCorrected = [upperHalf(5), ...when(isEqual, correctedMarker, allow)];
  const diskCalls = [
    // Intercept a write only if its file descriptor is greater than 2, so that disk faults never
    // affect stdin, stdout or stderr.
    ...matchSyscalls(syscalls.writes, lowerHalf(0), ...when(isGreater, 2, notify), allow),
    ...matchSyscalls(syscalls.otherDiskCalls, notify),
    ...matchSyscalls(syscalls.asyncIo, failWithEnosys),
  ];
  const notifyIfTimeout = [
    lowerHalf(3),
    ...when(isGreater, 0, notify),
    upperHalf(3),
    ...when(isGreater, 0, notify),
    allow,
  ];
  const futexWaits = absoluteFutexCommands.flatMap((command) => when(isEqual, command, ...notifyIfTimeout));
  const waits = [
    ...matchSyscalls(
      ['futex'],
      ...allowIfCorrected,
      lowerHalf(1),
      instruction(and, futexCommandBits),
      ...futexWaits,
      allow,
    ),
    ...matchSyscalls(syscalls.timers, ...allowIfCorrected, lowerHalf(1), ...when(hasBit, 1, notify), allow),
  ];
  const nativeCalls = [
    instruction(load, 0),
    ...matchSyscalls(syscalls.exec, notify),
    ...(clocks ? waits : []),
    ...(disks ? diskCalls : []),
  ];
  return [instruction(load, 4), ...when(isEqual, architectureIds[processor].seccomp, ...nativeCalls), allow];
}

/**
 * Encodes a BPF instruction: a 2-byte opcode, how many instructions to skip if a test holds and if
 * it fails, and a 4-byte operand.
 */
function instruction(operation: number, operand: number, skippedIfFalse = 0): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeUInt16LE(operation);
  bytes.writeUInt8(skippedIfFalse, 3);
  bytes.writeUInt32LE(operand, 4);
  return bytes;
}
