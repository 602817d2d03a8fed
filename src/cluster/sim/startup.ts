// Starts the programs of a simulated cluster in order, and waits until they are ready.
//
// Any obstacle makes the startup fail.

import { ChaosError, UsageError } from '../../base/errors.ts';
import { type Clock, deadlineAfter, pollUntil, sleep, withTimeout } from '../../base/ports/clock.ts';
import { defaultReadyTimeoutMs } from '../../system/define-system.ts';
import { programOf, workersOf } from '../../system/dependencies.ts';
import type { Obstacles } from '../../system/obstacles.ts';
import { hasSimulatedClients } from '../../system/simulated-clients.ts';
import type { Cluster } from '../cluster.ts';
import { Attempts, callClusterHook, clusterTimeoutMsOf, readyPollMs } from '../readiness.ts';
import { awaitStarts, StartupExitError } from '../startup.ts';
import type { SimOptions } from './options.ts';
import type { SimNode } from './sim-node.ts';

/**
 * How long the programs keep running after a startup that hit obstacles. Their first background
 * tasks may hit more obstacles, which the error then lists too.
 */
const obstacleSearchMs = 1000;

interface StartupContext {
  readonly cluster: Cluster;
  readonly options: SimOptions;
  readonly obstacles: Obstacles;
  nodeOf(name: string): SimNode;
}

/**
 * Starts the dependencies, then the nodes and workers. It continues after an obstacle, so that a
 * single error lists the obstacles of all programs.
 */
export async function startPrograms(context: StartupContext): Promise<void> {
  const { cluster, options, obstacles } = context;
  const start = (names: readonly string[]): Promise<void> =>
    startNodes(context, names).catch((error: unknown) => {
      // After an obstacle, a failed start is expected. The obstacles are reported below instead.
      if (obstacles.isEmpty) {
        throw obstacles.withSuspects(error);
      }
    });

  const { nodes } = options;
  const workers = workersOf(cluster.system);
  // `cluster.nodes` lists the nodes that serve clients first, then the dependencies and workers.
  const dependencies = cluster.nodes.slice(nodes.length);
  await start(dependencies.filter((name) => !workers.includes(name)));
  await Promise.all([start(nodes), start(workers)]);

  if (obstacles.isEmpty) {
    return;
  }
  await sleep(cluster.clock, obstacleSearchMs);
  throw obstacles.withSuspects(obstacles.toError(cluster.system.name));
}

/**
 * Starts these nodes and waits until they are ready. A node is ready once the system's `simulate`
 * function, which launches its program, has resolved and its `ready.node` check has passed.
 */
async function startNodes({ cluster, options, nodeOf }: StartupContext, names: readonly string[]): Promise<void> {
  const timeoutMsOf = (name: string) => programOf(cluster.system, name).ready?.nodeTimeoutMs ?? defaultReadyTimeoutMs;
  // Wait slightly longer than a Node.js program's own startup timeout, whose error is more
  // useful: it names the ports that the program listens on.
  const starts = names.map((name) => startNode(nodeOf(name), cluster.clock, timeoutMsOf(name) + readyPollMs));
  const servesClients = names.some((name) => options.nodes.includes(name));
  if (servesClients) {
    // These nodes run the same program. If only some of them exit, `awaitStarts` reports that as a
    // crash of the system, not as a mistake in its setup.
    await awaitStarts(starts);
  } else {
    await Promise.all(starts);
  }

  await Promise.all(
    names.map(async (name) => {
      // Only the built-in node has no simulated clients, and it needs no check: it is ready once
      // its `simulate` function resolves.
      if (programOf(cluster.system, name).ready?.node === undefined || !hasSimulatedClients(options.system)) {
        return;
      }
      cluster.readiness.watch(name);
      await waitUntilReady(cluster.clock, name, timeoutMsOf(name), () => cluster.readiness.attemptsOf(name));
    }),
  );
}

/** Waits until the system's `ready.cluster` has resolved, if it has one. */
export async function waitForCluster(cluster: Cluster): Promise<void> {
  if (cluster.system.ready?.cluster === undefined) {
    return;
  }
  const timeoutMs = clusterTimeoutMsOf(cluster.system);
  const attempts = new Attempts(cluster.clock, () => callClusterHook(cluster, timeoutMs));
  await waitUntilReady(cluster.clock, 'the cluster', timeoutMs, () => attempts);
}

async function waitUntilReady(
  clock: Clock,
  subject: string,
  timeoutMs: number,
  attempts: () => Attempts,
): Promise<void> {
  // The extra interval lets a request time out first, so that the error can name it.
  const isReady = await pollUntil(clock, readyPollMs, deadlineAfter(clock, timeoutMs + readyPollMs), async () => {
    attempts().startIfIdle();
    return attempts().state === 'ready' || null;
  });
  if (isReady === null) {
    const message = `${subject} runs, but is not ready after ${timeoutMs / 1000} s: ${attempts().problem}`;
    throw new ChaosError('cluster-not-ready', message);
  }
}

async function startNode(node: SimNode, clock: Clock, timeoutMs: number): Promise<void> {
  await withTimeout(clock, timeoutMs, node.start()).catch((error: unknown) => {
    if (error instanceof UsageError) {
      throw error;
    }
    if (node.state === 'dead') {
      throw new StartupExitError(`${node.name} did not start: ${node.output.tail.replace(/^cannot start: /, '')}`);
    }
    throw new ChaosError('node-not-up', `${node.name} did not start within ready.nodeTimeoutMs: ${node.output.tail}`);
  });
}
