import { addAbortSignal } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type Docker from 'dockerode';
import type { CommandResult } from '../../system/tested-node.ts';
import { splitStreams } from './collect.ts';

const exitPollMs = 10;

/** Runs a command like `docker exec`. */
export async function execInContainer(
  container: Docker.Container,
  command: readonly string[],
  signal: AbortSignal,
): Promise<CommandResult> {
  const exec = await container.exec({ Cmd: [...command], AttachStdout: true, AttachStderr: true });
  const { stdout, stderr } = splitStreams(await buffer(addAbortSignal(signal, await exec.start({}))));

  // The output may end before the engine has seen the exit.
  for (;;) {
    const { Running, ExitCode } = await exec.inspect();
    if (!Running && ExitCode !== null) {
      return { status: ExitCode, stdout: Buffer.concat(stdout).toString(), stderr: Buffer.concat(stderr).toString() };
    }
    await sleep(exitPollMs, undefined, { signal });
  }
}
