// A cluster's watchdog: a separate process that cleans up after a dead controller. Its stdin closes
// when the controller exits for any reason. If it received `done` first, there is nothing to clean
// up. Its only argument is a JSON-encoded `GuardedCluster`.

import { setTimeout as sleep } from 'node:timers/promises';
import { succeeds } from './agent/promises.ts';
import type { GuardedCluster } from './containers/watchdog-link.ts';
import { removeCluster } from './docker/cleanup/removal.ts';
import { restoreServices } from './docker/compose/compose-project.ts';
import { connectEngine } from './docker/engine.ts';
import { Kubectl } from './kubernetes/kubectl.ts';
import { removeStatefulSet } from './kubernetes/stateful-set.ts';

/**
 * How long the watchdog keeps looking for more containers after its first successful cleanup, in
 * milliseconds. A create request that the controller sent just before dying may complete late.
 */
const lateContainerWaitMs = 3_000;
const retryDelayMs = 200;
/** The cleanup timeout, in milliseconds. `raft-chaos doctor clean` can remove the rest later. */
const cleanupTimeoutMs = 120_000;

// Ignore signals sent to the controller's process group, because the watchdog must outlive the
// controller.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) {
  process.on(signal, () => undefined);
}

const remove = await prepareRemoval(JSON.parse(process.argv[2] ?? '') as GuardedCluster);
// Ignore errors on the output streams, which have no reader once the controller has died.
for (const output of [process.stdout, process.stderr]) {
  output.on('error', () => undefined);
}
// Tell the controller that the watchdog is ready.
process.stdout.write('armed\n');

// The controller sends nothing but `done`. A broken connection counts as the end of input.
process.stdin.on('data', () => process.exit(0));
await new Promise((resolve) => process.stdin.on('end', resolve).on('error', resolve));
await removeLeftovers();
process.exit(0);

/**
 * Returns a function that makes one attempt to remove the cluster. That function resolves to the
 * removed resources, or to null if it must be called again.
 */
async function prepareRemoval({
  clusterId,
  platform,
}: GuardedCluster): Promise<() => Promise<readonly unknown[] | null>> {
  if (platform.kind === 'kubernetes') {
    return () => removeStatefulSet(new Kubectl(platform.target), clusterId);
  }
  // Connect now, because that loads the Docker client library. By the time a cleanup is needed, the
  // harness's files may have been replaced or removed.
  const engine = await connectEngine();
  // These are the user's own Compose containers. They are unpaused and restarted, not removed.
  const { services } = platform;
  return async () => {
    const isRestored = services.length === 0 || (await succeeds(restoreServices(engine.docker, clusterId, services)));
    const removed = await removeCluster(engine, clusterId);
    return isRestored ? removed : null;
  };
}

async function removeLeftovers(): Promise<void> {
  setTimeout(() => process.exit(1), cleanupTimeoutMs);
  let firstSuccessMs: number | null = null;
  for (; ; await sleep(retryDelayMs)) {
    const removed = await remove().catch(() => null);
    if (removed === null) {
      continue;
    }
    firstSuccessMs ??= Date.now();
    if (removed.length === 0 && Date.now() - firstSuccessMs > lateContainerWaitMs) {
      return;
    }
  }
}
