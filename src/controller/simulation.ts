// Simulated runs that write no files. Swarms and shrinking make thousands of them, and store only
// those that turn out to matter, by running the same seed again.

import { createHash } from 'node:crypto';
import { present } from '../base/assert.ts';
import type { Range } from '../base/duration.ts';
import { Interrupt } from '../base/interrupt.ts';
import type { DelayDistribution } from '../base/ports/conditions.ts';
import type { Results } from '../checker/verdict.ts';
import type { SimOptions } from '../cluster/sim/options.ts';
import { SimCluster } from '../cluster/sim/sim-cluster.ts';
import type { Operation } from '../history/operation.ts';
import { HistoryWriter } from '../history/writer.ts';
import { checkRun } from './check/check-run.ts';
import type { OperationListener } from './clients/clients.ts';
import { driveRun } from './drive.ts';
import { commonRules, rulesOf } from './kinds.ts';
import { operationRedactor, redactResults, withRunSecrets } from './redaction.ts';
import { executeRun } from './run.ts';
import type { RunContext, RunStart } from './run-context.ts';
import { backgroundTimeoutMsOf, maxTimeoutsWithProgress } from './settle/timeouts.ts';
import { type Definitions, systemOf, workloadOf } from './spec/definitions.ts';
import { maxLoadMs, type RunSpec } from './spec/run-spec.ts';

/** Creates the simulated cluster for a run. `traced` says whether to record traces. */
export function createSimulation(
  options: RunSpec,
  { system, workload, traced }: Pick<SimOptions, 'traced'> & Pick<Definitions, 'system' | 'workload'>,
): SimCluster {
  const { nodes, seed, recoveryTimeoutMs, watched } = options;
  const { link, sync, read } = present(options.latencyUs, 'the simulated latencies are not set');

  // A generous limit on virtual time, which only ends a run that would never finish.
  const convergenceMs = maxTimeoutsWithProgress * backgroundTimeoutMsOf(options);
  const hangMs = commonRules.hangTimeoutMsOf(options);
  const timeoutMs = 2 * maxLoadMs(options) + 20 * recoveryTimeoutMs + 3 * convergenceMs + hangMs + 600_000;

  return new SimCluster({
    runId: 'simulation',
    system: systemOf(options, { system }),
    nodes,
    seed,
    systemOptions: options.system.options,
    servers: options.system.servers,
    watched,
    timeoutMs,
    opTimeoutMs: options.opTimeoutMs[0],
    mustRespond: !rulesOf(options.system.kind).mayFailRequests,
    mayBlock: Object.values(workloadOf(options, { workload }).traits ?? {}).some(({ mayBlock }) => mayBlock),
    linkLatency: uniform(link),
    syncLatency: uniform(sync),
    readLatency: uniform(read),
    traced,
  });
}

function uniform([minUs, maxUs]: Range): DelayDistribution {
  return { kind: 'uniform', minNs: minUs * 1000, maxNs: maxUs * 1000 };
}

/** The history and statistics of a simulated run that writes no files. */
export interface SimulationOutput {
  readonly operations: readonly Operation[];
  /** The hash that `history.jsonl` would have. Runs with the same hash are identical. */
  readonly historySha256: string;
  readonly virtualNs: number;
  readonly eventCount: number;
  /**
   * The names of the noteworthy states that the nodes reached. A swarm uses them to favor options
   * that lead to rare states.
   */
  readonly reachedStates: readonly string[];
}

export interface SimulatedRun extends SimulationOutput {
  readonly results: Results;
}

export interface SimulationOptions extends Definitions {
  /** Called with the new cluster before the run starts. */
  readonly prepare?: (cluster: SimCluster) => void;
  /** Called after the run, before the cluster stops. `originNs` is when the history began. */
  readonly inspect?: (cluster: SimCluster, originNs: number) => void;
  readonly onOperation?: OperationListener;
}

/**
 * Simulates a run and checks it. Rejects if the harness fails or the nodes do not elect an initial
 * leader.
 */
export async function simulateRun(options: RunSpec, simulation: SimulationOptions = {}): Promise<SimulatedRun> {
  return withRunSecrets(options, simulation, async () => {
    const { output, unredacted, ...evidence } = await simulate(options, simulation);
    const results = checkRun(options, unredacted, { workload: simulation.workload, ...evidence });
    return { ...output, results: redactResults(options, results) };
  });
}

/** Simulates a run without checking it. */
export async function simulateUnchecked(
  options: RunSpec,
  simulation: SimulationOptions = {},
): Promise<SimulationOutput> {
  const { output } = await withRunSecrets(options, simulation, () => simulate(options, simulation));
  return output;
}

async function simulate(options: RunSpec, { prepare, inspect, onOperation, ...definitions }: SimulationOptions) {
  const cluster = createSimulation(options, { ...definitions, traced: false });
  const { clock } = cluster;
  prepare?.(cluster);

  const hash = createHash('sha256');
  const sink = { append: (line: string) => void hash.update(line), close: () => {} };
  // Without the cast, TypeScript would not see that `onStart` assigns the writer.
  let writer = null as HistoryWriter | null;
  let originNs = 0;
  const onStart = (start: RunStart): void => {
    originNs = start.originNs;
    writer = new HistoryWriter(sink, clock, originNs, operationRedactor(options));
  };

  const context: RunContext = {
    options,
    definitions,
    onOperation,
    cluster,
    interrupt: new Interrupt(),
    record: (operation) => writer?.append(operation),
    history: () => writer?.operations ?? [],
    onPhase: () => {},
    onStart,
  };

  try {
    const run = clock.promise<void>((resolve, reject) => {
      executeRun(context).then(resolve, reject);
    });
    await driveRun(cluster, run);
    inspect?.(cluster, originNs);
    const output = {
      operations: writer?.written ?? [],
      historySha256: hash.digest('hex'),
      virtualNs: clock.nowNs(),
      eventCount: clock.eventCount(),
      reachedStates: cluster.inspector.reachedStates(),
    };
    return {
      output,
      unredacted: writer?.operations ?? [],
      serverErrors: cluster.inspector.serverErrors(originNs),
      crashOrigins: cluster.inspector.crashOrigins(),
    };
  } finally {
    // Stop the cluster even though it is only simulated, because its programs hold on to memory
    // until their nodes are stopped.
    await cluster.stop();
  }
}
