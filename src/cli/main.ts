#!/usr/bin/env node
import { asChaosError } from '../base/errors.ts';
import { isOfDriver } from '../system/driver-errors.ts';
import { failed, runCommandLine } from './program.ts';
import { exitStatus } from './terminal.ts';

// A broken pipe is not an error: `head`, for example, stops reading early.
for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
  });
}

// Without the handler below, an uncaught error would make Node exit with status 1, which is reserved for "anomaly found". Exiting without cleanup is
// safe, because a separate watchdog removes any leftover containers.
const words = process.argv.slice(2);
process.on('uncaughtException', (error) => {
  if (!isOfDriver()) process.exit(failed(words, error));
});

// Exits when the parent process dies. `raft-chaos nightly` spawns this program once per run. If it is killed, its runs must stop too. Otherwise, they
// could still be running when the user restarts it with `--resume`.
const endAlone = (): never => process.exit(exitStatus.unknown);
process.once('disconnect', endAlone);
// The parent may have died before the `disconnect` listener was registered.
if (process.connected === false) endAlone();

const status = await runCommandLine(words);
// Exit explicitly, because a force-stopped run leaves pending promises behind.
process.stdout.write('', (error) => {
  const isLost = error != null && (error as NodeJS.ErrnoException).code !== 'EPIPE';
  process.exit(isLost ? failed(words, asChaosError(error, 'the result cannot be printed')) : status);
});
