/**
 * A cluster's watchdog: a separate process that cleans up after a dead controller. Its stdin closes when the controller exits for any reason. If it
 * received `done` first, there is nothing to clean up. Its only argument is a JSON-encoded `GuardedCluster`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { restoreServices } from '../compose/compose-project.ts';
import { connectEngines } from '../engine.ts';
import { removeFromEngines } from './removal.ts';
import type { GuardedCluster } from './watchdog-link.ts';

/**
 * How long the watchdog keeps looking for more containers after its first successful cleanup, in milliseconds. A create request that the controller
 * sent just before dying may complete late.
 */
const lateMs = 3_000;
const retryMs = 200;
/** The cleanup timeout, in milliseconds. `raft-chaos doctor clean` can remove the rest later. */
const giveUpMs = 120_000;

// Ignore signals sent to the controller's process group, because the watchdog must outlive the controller.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) process.on(signal, () => undefined);

const { clusterId, engines: addresses, services } = JSON.parse(process.argv[2] ?? '') as GuardedCluster;
// Connect to the engines now, which also loads the Docker client library. By the time a cleanup is needed, the harness's files may have been replaced
// or removed.
const engines = await connectEngines(addresses);
// Ignore errors on the output streams, which have no reader once the controller has died.
for (const output of [process.stdout, process.stderr]) output.on('error', () => undefined);
process.stdout.write('armed\n');

const lastWords = await readAll(process.stdin);
if (!lastWords.includes('done')) await removeLeftovers();
process.exit(0);

async function removeLeftovers(): Promise<void> {
  setTimeout(() => process.exit(1), giveUpMs);
  for (let answeredMs: number | null = null; ; await sleep(retryMs)) {
    const isRestored = services.length === 0 || (await restored());
    const removed = await removeFromEngines(engines, clusterId).catch(() => null);
    if (removed === null || !isRestored) continue;
    answeredMs ??= Date.now();
    if (removed.length === 0 && Date.now() - answeredMs > lateMs) return;
  }
}

function restored(): Promise<boolean> {
  return restoreServices(engines[0].docker, clusterId, services).then(
    () => true,
    () => false,
  );
}

/** Reads until end of input or a read error. */
async function readAll(input: AsyncIterable<Buffer>): Promise<string> {
  let text = '';
  try {
    for await (const piece of input) text += piece.toString('latin1');
  } catch {
    // Treat a broken connection as end of input.
  }
  return text;
}
