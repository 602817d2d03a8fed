import { sleep } from '../../src/base/ports/clock.ts';
import { type Random, seekableRandom } from '../../src/base/random.ts';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import type { Results } from '../../src/checker/verdict.ts';
import { workloadCheckers } from '../../src/controller/check/workload-checkers.ts';
import { Bursts } from '../../src/controller/clients/bursts.ts';
import { Clients } from '../../src/controller/clients/clients.ts';
import { beginEvent, endEvent } from '../../src/history/events.ts';
import type { NewOperation, Operation } from '../../src/history/operation.ts';
import { TraitTable } from '../../src/history/operation-traits.ts';
import { type VirtualClock, virtualClock } from '../../src/simulator/world/clock.ts';
import { finishWorkload } from '../../src/workload/final-reads.ts';
import { typedClient } from '../../src/workload/typed-client.ts';
import type { Workload } from '../../src/workload/workload.ts';

const nodes = ['n1', 'n2', 'n3'];

/** The environment of clients that run in memory. */
export interface InMemoryEnvironment {
  readonly clock: VirtualClock;
  readonly random: Random;
  /** Simulates a message, which takes up to 10 ms and is sometimes lost. */
  networkDelay(): Promise<void>;
}

/**
 * Runs a workload for ten seconds with clients that keep everything in memory. Some messages are
 * lost, so that operations with unknown outcomes occur. `createSystem` returns a function that
 * creates the client of a node.
 */
export async function runInMemory<Typed extends object>(
  workload: Workload<Typed>,
  seed: number,
  createSystem: (memory: InMemoryEnvironment) => (node: string) => Typed,
  optionalGuarantees: readonly string[] = [],
  { concurrency = 9, keyPrefix = '' } = {},
): Promise<Results & { readonly history: readonly Operation[] }> {
  const clock = virtualClock();
  const random = seekableRandom(seed);
  const systemRandom = random.fork('system');
  let isLossy = true;
  const networkDelay = (): Promise<void> => {
    const isLost = isLossy && systemRandom.fraction() < 0.01;
    return sleep(clock, isLost ? 1e6 : systemRandom.integer(0, 10));
  };
  const openTyped = createSystem({ clock, random: systemRandom, networkDelay });
  const bursts = new Bursts(random.fork('workload'));
  const { options = {} } = workload;
  const sample: object = openTyped(nodes[0]!);
  const clientLacks = (method: string) => Reflect.get(sample, method) === undefined;
  const run = workload.start({
    keyPrefix,
    nodes,
    clock,
    random: bursts.random,
    options,
    optionalGuarantees,
    clientLacks,
  });
  const history: Operation[] = [];
  const record = (operation: NewOperation) =>
    void history.push({ index: history.length, time: clock.nowNs(), ...operation });
  const clients = new Clients(
    {
      clock,
      random: random.fork('clients'),
      record,
      workload: run,
      traits: new TraitTable(workload.traits),
      bursts,
      describeNodes: () => [],
      openClient: (node) => typedClient(workload, { clock, node, timeoutMs: 500, open: () => openTyped(node) }),
    },
    { nodes, rate: 100, concurrency, readers: 0 },
  );
  const body = async (): Promise<void> => {
    clients.start();
    await sleep(clock, 10_000);
    await clients.stop();
    isLossy = false;
    // From here on, reads must show everything.
    for (const type of ['invoke', 'info'] as const) {
      record({ type, process: 'nemesis', f: 'recovery' });
    }
    const endNs = clock.nowNs() + 30e9;
    const isRead = await finishWorkload(run, { nodes, clock }, clients.perform.bind(clients), {
      isExpired: () => clock.nowNs() > endNs,
    });
    if (!isRead) {
      beginEvent(record, 'convergence');
      endEvent(record, 'convergence', 'unresponsive');
    }
    clients.close();
  };
  await clock.drive(body());
  const checkers = workloadCheckers(workload, {}, { guarantee: null, optionalGuarantees });
  return { ...analyzeHistory(history, checkers), history };
}
