// Orders the runs of a test in containers. Real time allows only a few dozen of them, so they take
// turns at the pairs of a workload and a scenario (controller/scenarios/table.ts):
//
// 1. The opening has every kind of fault, and every workload unless a swarm tests those.
// 2. The cycle has every pair once, those with the fewest recent runs first. It then repeats.
//    A workload that borrows the client of another sends the same requests, so its pairs go last.

import { type RunRequest, resolveSpec, turnCountOf } from '../controller/spec/resolve.ts';
import { maxLoadMs, type RunSpec } from '../controller/spec/run-spec.ts';
import type { TurnName } from './nightly-record.ts';

export interface Turn extends TurnName {
  /** The lowest seed that selects the scenario. */
  readonly slot: number;
  /** The time from the start of the load until the final reads. */
  readonly durationMs: number;
  /** A run that goes on until its hard cases are reached may take this much longer. */
  readonly maxExtensionMs: number;
  /** A run gets this time limit if it is shortened, or has no time for its extension. */
  readonly timeLimitMs: number;
  /** Whether `timeLimitMs` replaces the scenario's time limit. */
  readonly isShortened: boolean;
}

export interface TurnOrder {
  readonly opening: readonly Turn[];
  readonly cycle: readonly Turn[];
  /** Seeds that differ by a multiple of this number have the same scenario. */
  readonly slotCount: number;
}

interface TurnRequest {
  readonly request: RunRequest;
  readonly workloads: readonly string[];
  /** Whether a swarm tests the same workloads. */
  readonly hasSwarm: boolean;
  /** The number of runs of a pair in recent nightly runs. */
  readonly recentRuns: (turn: TurnName) => number;
}

/** The time that a cluster is expected to need for starting and stopping. */
export const clusterOverheadMs = 15_000;
/** The opening should end within ten minutes, also if an image has to be built first. */
const openingMs = 9 * 60_000;
/** A shorter run would leave a database no time to fail over. */
const minShortenedMs = 20_000;

/** The spec of one run for each scenario of a request, the standard scenario first. */
export function scenarioSpecs(request: RunRequest): readonly RunSpec[] {
  const specs = Array.from({ length: turnCountOf(request, 'single') }, (_, index) =>
    resolveSpec({ ...request, isSeries: true }, index + 1),
  );
  // The standard scenario also takes the slots that others cannot use.
  return specs.filter((spec) => spec === specs.find(({ scenario }) => scenario === spec.scenario));
}

export function orderTurns({ request, workloads, hasSwarm, recentRuns }: TurnRequest): TurnOrder {
  const specs = scenarioSpecs(request);
  const pairs = specs.flatMap((spec) => {
    const { scenario = null, seed, timeLimitMs, quietTimeMs = 0 } = spec;
    const times = { timeLimitMs, durationMs: timeLimitMs + quietTimeMs, maxExtensionMs: maxLoadMs(spec) - timeLimitMs };
    return workloads.map((workload) => ({ workload, scenario, slot: seed, ...times, isShortened: false }));
  });
  const runs = new Map(pairs.map((pair) => [pair, recentRuns(pair)]));
  const pairsOf = (slot: number): readonly Turn[] => pairs.filter((pair) => pair.slot === slot);

  const forFaults = specs.filter(addsFault).flatMap(({ seed }) => takeLeastRun(pairsOf(seed), runs, 1));
  const waiting = pairsOf(1).filter(({ workload }) => !forFaults.some((turn) => turn.workload === workload));
  const forWorkloads = hasSwarm ? [] : takeLeastRun(waiting, runs);

  // The user's own times and schedules are binding.
  const mayShorten = specs[0]?.scenario !== undefined && (request.timeLimitMs ?? request.quietTimeMs) === undefined;
  const usedMs = forFaults.reduce((sum, { durationMs }) => sum + durationMs + clusterOverheadMs, 0);
  const own = pairs.filter(({ workload }) => workload in request.system.definition.clients);
  const borrowing = pairs.filter((pair) => !own.includes(pair));
  return {
    opening: [...forFaults, ...(mayShorten ? shorten(forWorkloads, openingMs - usedMs) : forWorkloads)],
    cycle: [...takeLeastRun(own, runs), ...takeLeastRun(borrowing, runs)].sort((a, b) => runs.get(a)! - runs.get(b)!),
    slotCount: turnCountOf(request, 'single'),
  };
}

export function turnAt({ opening, cycle }: TurnOrder, index: number): Turn {
  return opening[index] ?? cycle[(index - opening.length) % cycle.length]!;
}

/** Whether a scenario has a kind of fault that those before it lack, on a cluster of its size. */
function addsFault({ nemeses, nodes }: RunSpec, index: number, specs: readonly RunSpec[]): boolean {
  const alike = specs.slice(0, index).filter((spec) => spec.nodes.length === nodes.length);
  const earlier = alike.flatMap((spec) => spec.nemeses.map(({ name }) => name));
  return nemeses.some(({ name }) => !earlier.includes(name));
}

/**
 * Takes `count` pairs, and counts each in `runs`. The pair that ran least goes next, and among
 * equals the one whose workload and scenario ran least. So consecutive turns differ in both.
 */
function takeLeastRun(pairs: readonly Turn[], runs: Map<Turn, number>, count = pairs.length): readonly Turn[] {
  const relatedRuns = ({ workload, slot }: Turn): number =>
    [...runs].reduce(
      (sum, [other, times]) => sum + (other.workload === workload || other.slot === slot ? times : 0),
      0,
    );

  const taken: Turn[] = [];
  while (taken.length < count) {
    const { pair, own } = pairs
      .filter((candidate) => !taken.includes(candidate))
      .map((candidate) => ({ pair: candidate, own: runs.get(candidate) ?? 0, related: relatedRuns(candidate) }))
      .sort((a, b) => a.own - b.own || a.related - b.related)[0]!;
    runs.set(pair, own + 1);
    taken.push(pair);
  }
  return taken;
}

function shorten(turns: readonly Turn[], totalMs: number): readonly Turn[] {
  const shareMs = 1000 * Math.floor(totalMs / turns.length / 1000) - clusterOverheadMs;
  const durationMs = Math.max(minShortenedMs, shareMs);
  return turns.map((turn) => {
    const timeLimitMs = Math.min(turn.durationMs, durationMs);
    const fits = turn.durationMs + turn.maxExtensionMs <= durationMs;
    return fits ? turn : { ...turn, timeLimitMs, durationMs: timeLimitMs, isShortened: true };
  });
}
