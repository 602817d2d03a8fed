// Wraps a container's entrypoint, for disk and clock faults and for cron jobs. For faults, the
// wrapper is the *launcher*. It installs a seccomp filter and then runs the node's program. From
// then on, the kernel holds each system call that the filter selects until the agent's Perl helper
// process has handled it. The launcher's code is prebuilt in node-image/machine-code, and the
// filter is assembled here.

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
import { inspectImage } from './engine.ts';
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
   * With `disks`, also writes to stdout and stderr, and sends, so that a node can be stopped at the
   * moment when it logs a given line, or sends one of a connection's first messages.
   */
  readonly output?: boolean;
  /**
   * Calls that wait until an absolute time, so that the agent can convert each timeout from the
   * skewed clock to the real one.
   */
  readonly clocks: boolean;
}

export function needsLauncher({ disks, clocks }: InterceptedSyscalls): boolean {
  return disks || clocks;
}

/**
 * Rewrites a container's settings so that its original entrypoint and arguments run under the
 * launcher. Also returns the launcher, keyed by its path in the container. Rejects with
 * `cannot-launch` if there is no launcher for the image's architecture.
 */
export async function withLauncher(
  docker: Docker,
  create: Docker.ContainerCreateOptions,
  intercepted: InterceptedSyscalls,
): Promise<{ readonly create: Docker.ContainerCreateOptions; readonly files: Readonly<Record<string, Buffer>> }> {
  const { processor, Config } = await requireNativeImage(docker, create.Image ?? '', create.platform);
  const argv = [...entrypointOf(create, Config), ...toArgv(commandOf(create, Config))];
  if (argv.length === 0) {
    throw new ChaosError('not-started', `${create.Image} has no entrypoint or command`, {
      remedy: 'Set `command` in the system definition.',
    });
  }
  return {
    create: { ...create, Entrypoint: [launcherPath], Cmd: argv },
    files: { [launcherPath]: await launcherFile(processor, intercepted) },
  };
}

/** Inspects an image. Rejects with `cannot-launch` if the launcher cannot run in it. */
export async function requireNativeImage(docker: Docker, image: string, platform: string | undefined) {
  const [{ Architecture, Config }, { Arch }] = await Promise.all([
    inspectImage(docker, image, platform),
    docker.version(),
  ]);
  const processor = processors.find((candidate) => architectureIds[candidate].docker === Architecture);
  // An image for another architecture runs in an emulator, whose system calls are not those of the
  // program.
  if (processor === undefined || Architecture !== Arch) {
    throw new ChaosError(
      'cannot-launch',
      `cannot intercept the system calls of ${image}: it is built for ${Architecture}, and the Docker engine runs on ${Arch}`,
      {
        remedy: "Disk, power and clock faults require an image for the engine's native architecture, x86-64 or arm64.",
      },
    );
  }
  return { processor, Config };
}

/**
 * A shell script that runs its arguments as a command every `$0` seconds, until the command fails.
 * It forwards SIGTERM to the command.
 */
const scheduleScript = `trap 'kill $job 2>/dev/null; wait $job; exit 0' TERM
while :; do sleep "$0" & timer=$!; "$@" & job=$!; wait $job || exit; wait $timer; done`;

/** Makes a container repeat its program as a cron job. */
export async function withSchedule(
  docker: Docker,
  create: Docker.ContainerCreateOptions,
  intervalMs: number,
): Promise<Docker.ContainerCreateOptions> {
  const { Config } = await inspectImage(docker, create.Image ?? '', create.platform);
  return {
    ...create,
    Entrypoint: ['/bin/sh', '-c', scheduleScript, String(intervalMs / 1000), ...entrypointOf(create, Config)],
    Cmd: commandOf(create, Config),
  };
}

type ImageConfig = Docker.ImageInspectInfo['Config'];

function entrypointOf(create: Docker.ContainerCreateOptions, image: ImageConfig): readonly string[] {
  return toArgv(create.Entrypoint ?? image.Entrypoint);
}

function commandOf(create: Docker.ContainerCreateOptions, image: ImageConfig): string[] {
  // As in Docker, overriding the entrypoint also discards the image's default command.
  const defaultCommand = create.Entrypoint === undefined ? image.Cmd : [];
  return create.Cmd ?? defaultCommand;
}

const launcherExitCodes = { seccompRefused: 125, cannotExecute: 127 };

/**
 * Explains a container's exit if the launcher could not execute the program. The launcher prints no
 * errors, so only its exit code shows this. Returns null for other exits. Rejects with
 * `cannot-launch` if the launcher was not allowed to install its filter.
 */
export async function launcherFailure(container: Docker.Container): Promise<string | null> {
  const { Path, Args, State, HostConfig } = await container.inspect();
  if (Path !== launcherPath || State.Running) {
    return null;
  }
  if (State.ExitCode === launcherExitCodes.cannotExecute) {
    return `cannot execute the entrypoint ${Args[0]}: not found or not executable`;
  }
  // Blame seccomp only if the container has a custom profile. The agent has verified that the
  // engine's default profile works, so under that profile the exit code came from the program.
  const hasOwnProfile = HostConfig.SecurityOpt?.some((option: string) => /^seccomp[=:](?!unconfined)/.test(option));
  if (hasOwnProfile && State.ExitCode === launcherExitCodes.seccompRefused) {
    throw new ChaosError('cannot-launch', "the container's seccomp profile forbids intercepting system calls", {
      remedy: 'Disk, power and clock faults require a profile that allows the system call seccomp.',
    });
  }
  return null;
}

function toArgv(args: readonly string[] | string | null | undefined): readonly string[] {
  return typeof args === 'string' ? [args] : (args ?? []);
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
  sends: ['sendto', 'sendmsg'],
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
 * When the helper (`node-image/lib/Agent/Clock.pm`) has converted a call's timeout to the real
 * clock, it puts this value in the upper half of the call's sixth argument. The filter lets such a
 * call through, so that no timeout is converted twice.
 */
const correctedMarker = 0x72616674;

/** The opcodes of classic BPF, which has one register that `load` fills and the tests examine. */
const opcodes = { load: 0x20, and: 0x54, isEqual: 0x15, isGreater: 0x25, hasBit: 0x45, return: 0x06 };

const enosys = 38;

// The filter's verdicts: SECCOMP_RET_ALLOW, SECCOMP_RET_USER_NOTIF and SECCOMP_RET_ERRNO.
const allow = instruction(opcodes.return, 0x7fff0000);
const notify = instruction(opcodes.return, 0x7fc00000);
const failWithEnosys = instruction(opcodes.return, 0x00050000 + enosys);

// These load a part of the filter's input, `struct seccomp_data`. An argument has 64 bits.
const loadSyscallNumber = instruction(opcodes.load, 0);
const loadArchitecture = instruction(opcodes.load, 4);
const lowerHalf = (argument: number): Buffer => instruction(opcodes.load, 16 + 8 * argument);
const upperHalf = (argument: number): Buffer => instruction(opcodes.load, 20 + 8 * argument);

/** Runs the instructions `then` if the test holds, and otherwise skips them. */
function when(test: number, operand: number, ...then: readonly Buffer[]): Buffer[] {
  return [instruction(test, operand, then.length), ...then];
}

/**
 * Builds the seccomp filter. For example, `lowerHalf(0), ...when(isGreater, 2, notify), allow`
 * means "if the first argument is greater than 2, notify the helper; otherwise allow the call". The
 * instructions for one system call may overwrite the call's number in the register, because they
 * always return a verdict and never fall through to the next comparison.
 */
function buildSeccompFilter(processor: Processor, { disks, clocks, output }: InterceptedSyscalls): readonly Buffer[] {
  const { and, isEqual, isGreater, hasBit } = opcodes;
  const syscallNumbers = readSyscallNumbers(nodeImageFolder, processor);
  const matchSyscalls = (names: readonly string[], ...then: readonly Buffer[]): Buffer[] =>
    names.flatMap((name) => syscallNumbers.get(name) ?? []).flatMap((number) => when(isEqual, number, ...then));

  const diskCalls = [
    // The file descriptors 1 and 2 are stdout and stderr.
    ...matchSyscalls(syscalls.writes, lowerHalf(0), ...when(isGreater, output ? 0 : 2, notify), allow),
    ...matchSyscalls([...syscalls.otherDiskCalls, ...(output ? syscalls.sends : [])], notify),
    ...matchSyscalls(syscalls.asyncIo, failWithEnosys),
  ];

  const allowIfCorrected = [upperHalf(5), ...when(isEqual, correctedMarker, allow)];
  // The fourth argument of `futex` points to the timeout, and is null if there is none.
  const notifyIfTimeout = [
    lowerHalf(3),
    ...when(isGreater, 0, notify),
    upperHalf(3),
    ...when(isGreater, 0, notify),
    allow,
  ];
  const futexWaits = absoluteFutexCommands.flatMap((command) => when(isEqual, command, ...notifyIfTimeout));
  // The second argument holds the command of `futex`, and the flags of a timer.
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
    loadSyscallNumber,
    ...matchSyscalls(syscalls.exec, notify),
    ...(clocks ? waits : []),
    ...(disks ? diskCalls : []),
  ];
  return [loadArchitecture, ...when(isEqual, architectureIds[processor].seccomp, ...nativeCalls), allow];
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
