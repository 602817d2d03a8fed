import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type Docker from 'dockerode';
import { ChaosError } from '../../base/errors.ts';
import { nodeImageFolder } from './images.ts';

/**
 * The path of the launcher in the node's container. The launcher is a small executable that sets up the interception of disk system calls and then
 * runs the node's program. The agent recognizes the node's process by this path.
 */
const launcherPath = '/raft-chaos-launch';

/**
 * Rewrites a container's settings so that its original entrypoint and arguments run under the launcher, which hands the program's disk system calls
 * to the agent. This lets the agent make the disk slow, full or faulty, and undo unsynced writes. Rejects with `cannot-launch` if the image is not
 * for x86-64 or there is no program to run.
 */
export async function launched(
  docker: Docker,
  create: Docker.ContainerCreateOptions,
  command: readonly string[] | undefined,
): Promise<Docker.ContainerCreateOptions> {
  const { Architecture, Config } = await docker.getImage(create.Image ?? '').inspect();
  if (Architecture !== 'amd64') throw cannotLaunch(`${create.Image} is an image for ${Architecture}`);
  const entrypoint = wordsOf(create.Entrypoint ?? Config.Entrypoint);
  // As in Docker, overriding the entrypoint also discards the image's default command.
  const given = command ?? create.Cmd ?? (create.Entrypoint === undefined ? Config.Cmd : []);
  const words = [...entrypoint, ...wordsOf(given)];
  if (words.length === 0) throw cannotLaunch(`${create.Image} names no program`);
  return { ...create, Entrypoint: [launcherPath], Cmd: words };
}

function wordsOf(given: readonly string[] | string | null | undefined): readonly string[] {
  return typeof given === 'string' ? [given] : (given ?? []);
}

function cannotLaunch(why: string): ChaosError {
  return new ChaosError('cannot-launch', `the nemeses disk and power cannot hurt this system: ${why}`, {
    remedy: 'They need an image for x86-64. Leave them out, or use another image.',
  });
}

/**
 * Returns the launcher executable, keyed by its path in the container. It consists of the machine code followed by a seccomp filter, which selects
 * the system calls that the agent intercepts.
 */
export async function launcherFile(): Promise<Readonly<Record<string, Buffer>>> {
  const code = await readFile(join(nodeImageFolder, 'machine-code', 'launch-x86-64.bin'));
  const instructions = filter();
  const count = Buffer.alloc(8);
  count.writeUInt16LE(instructions.length);
  const bytes = Buffer.alloc(pageBytes);
  Buffer.concat([code, count, ...instructions]).copy(bytes);
  return { [launcherPath]: bytes };
}

const pageBytes = 4096;

/** x86-64 system call numbers. */
const calls = {
  /** Calls that write to a file descriptor. */
  writes: { write: 1, pwrite64: 18, writev: 20, pwritev: 296, pwritev2: 328 },
  /**
   * The other system calls that the agent intercepts. `execve` is included so that the agent can delay the start of the node's program until the
   * agent is ready.
   */
  others: {
    ...{ execve: 59, fsync: 74, fdatasync: 75, truncate: 76, ftruncate: 77, rename: 82, unlink: 87, sync: 162 },
    ...{ unlinkat: 263, renameat: 264, fallocate: 285, syncfs: 306, renameat2: 316, msync: 26, copy_file_range: 326 },
  },
  /** Asynchronous I/O, which cannot be intercepted. These calls fail with ENOSYS, so programs fall back to the calls above. */
  refused: { io_setup: 206, io_uring_setup: 425 },
};

/** Builds the seccomp filter as classic BPF. Each instruction has a 2-byte opcode, two 1-byte jump offsets and a 4-byte operand. */
function filter(): readonly Buffer[] {
  const [load, jumpIfEqual, jumpIfGreater, answer] = [0x20, 0x15, 0x25, 0x06];
  const [allow, ask, refuse] = [0x7fff0000, 0x7fc00000, 0x00050000 + 38];
  const instruction = (operation: number, operand: number, ifTrue = 0, ifFalse = 0): Buffer => {
    const bytes = Buffer.alloc(8);
    bytes.writeUInt16LE(operation);
    bytes.writeUInt8(ifTrue, 2);
    bytes.writeUInt8(ifFalse, 3);
    bytes.writeUInt32LE(operand, 4);
    return bytes;
  };
  const each = (numbers: Readonly<Record<string, number>>, then: readonly Buffer[]): Buffer[] =>
    Object.values(numbers).flatMap((number) => [instruction(jumpIfEqual, number, 0, then.length), ...then]);
  // Byte offsets into the filter's input, `struct seccomp_data`. It holds the system call number, the architecture, the instruction pointer and the
  // arguments, in that order.
  const [numberAt, processorAt, firstArgumentAt] = [0, 4, 16];
  const x8664 = 0xc000003e;
  // Intercept a write only if its file descriptor is greater than 2, so that disk faults never affect stdin, stdout or stderr.
  const isFile = [
    instruction(load, firstArgumentAt),
    instruction(jumpIfGreater, 2, 0, 1),
    instruction(answer, ask),
    instruction(answer, allow),
  ];
  return [
    instruction(load, processorAt),
    instruction(jumpIfEqual, x8664, 1, 0),
    instruction(answer, allow),
    instruction(load, numberAt),
    ...each(calls.writes, isFile),
    ...each(calls.others, [instruction(answer, ask)]),
    ...each(calls.refused, [instruction(answer, refuse)]),
    instruction(answer, allow),
  ];
}
