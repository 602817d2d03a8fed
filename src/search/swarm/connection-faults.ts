import { present } from '../../base/assert.ts';
import { type ResetFault, resetFaults } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import { type SystemConfig, swarmFaults } from '../../controller/spec/default-faults.ts';
import type { RunRequest } from '../../controller/spec/resolve.ts';
import { httpErrors } from '../../nemesis/faults/http-errors.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import { dependenciesOf, survives } from '../../system/definition.ts';
import { stubsOf } from '../../system/stubs.ts';

/*
 * Chooses the runs of a swarm that aim at drivers and pools. One run with the right fault shows
 * most of their bugs, so the faults take turns.
 */

/** The faults of such a run, and the defaults that suit them. */
export interface ConnectionRun extends Pick<RunRequest, 'recoveryTimeoutMs'> {
  readonly nemeses: readonly NemesisSpec[];
  readonly rate: number;
  readonly timeLimitMs: number;
  /** Whether the run also gets random nemeses. */
  readonly isMixed?: boolean;
}

/**
 * In a `refusing` outage, connections fail at once. In a `silent` one, they hang. A `random` run is
 * an ordinary run of the swarm.
 */
type Turn = ResetFault | 'all-resets' | 'mixed-resets' | 'refusing' | 'silent' | 'http-errors' | 'random';

export const dependencyTurns: readonly Turn[] = [
  'random',
  'drop-responses',
  'random',
  'cut-responses',
  'reset-handshakes',
  'random',
  'refusing',
  'drop-commits',
  'reset-idle',
  'random',
  'mixed-resets',
  'silent',
];

/** A system with stubs gets two more turns, in which they respond with errors. */
const stubTurns = dependencyTurns.toSpliced(3, 0, 'http-errors').toSpliced(10, 0, 'http-errors');

/**
 * Programs that only talk to each other mostly replicate, and need the random partitions and kills
 * more.
 */
const peerTurns: readonly Turn[] = [
  ...(['random', 'random', 'all-resets', 'random', 'random', 'random'] as const),
  ...(['mixed-resets', 'random', 'random', 'random', 'random', 'silent'] as const),
];

/** Leaks need many resets. Other bugs need a connection that works for a while in between. */
const resetPercents = [20, 50, 10];
/** Packages give up, or change their state, after 6 to 60 seconds. */
const outagesS = [20, 45, 120, 30, 70];

/**
 * Returns the run whose turn it is at this seed, or null for an ordinary run. Consecutive seeds get
 * all kinds of faults.
 */
export function drawConnectionRun(
  random: Random,
  seed: number,
  config: SystemConfig,
  request: RunRequest,
): ConnectionRun | null {
  const { system, nodeCount } = config;
  const hasDependencies = dependenciesOf(system).size > 0;
  const hasPeers = system.program !== undefined && nodeCount > 1;
  if (request.nemeses !== undefined || system.tuning?.swarm !== undefined || !(hasDependencies || hasPeers)) {
    return null;
  }

  // A round is one pass through the turns. Later rounds vary the strength and the target.
  const turnsWithoutStubs = hasDependencies ? dependencyTurns : peerTurns;
  const turns = stubsOf(system).length > 0 ? stubTurns : turnsWithoutStubs;
  const turn = cycle(turns, seed);
  const round = Math.floor(seed / turns.length);
  if (turn === 'random') {
    return null;
  }
  if (turn === 'http-errors') {
    return drawHttpErrors(random, config, request.timeLimitMs);
  }
  if (turn !== 'refusing' && turn !== 'silent') {
    return drawResets(random, turn, round, config, request.timeLimitMs);
  }
  // A long outage needs its own duration and load.
  return request.timeLimitMs === undefined && request.rate === undefined ? outage(turn, round, config) : null;
}

function drawResets(
  random: Random,
  turn: Exclude<Turn, 'refusing' | 'silent' | 'http-errors' | 'random'>,
  round: number,
  config: SystemConfig,
  timeLimitMs = 10_000,
): ConnectionRun | null {
  if (!tolerates(config, 'network')) {
    return null;
  }
  const dependencies = [...dependenciesOf(config.system)];
  const hasCommits = dependencies.some(([, { acknowledgesCommit }]) => acknowledgesCommit !== undefined);

  // A turn that names a possible reset gets that one. `mixed-resets` gets two, and others get all.
  const possible = resetFaults.filter((fault) => fault !== 'drop-commits' || hasCommits);
  const own = possible.filter((fault) => fault === turn);
  // Several kinds at once also break the reconnection that follows a reset.
  const faults = own.length > 0 ? own : random.shuffle(possible).slice(0, turn === 'mixed-resets' ? 2 : undefined);

  const names = dependencies.map(([name]) => name);
  // A fault on one of several dependencies lets requests get as far as that one.
  const nodes =
    round % 2 === 0 || names.length < 2 || turn === 'drop-commits' ? names.join('+') : cycle(names, (round - 1) / 2);
  const options = {
    ...(names.length === 0 ? { target: 'all' } : { nodes }),
    percent: Math.ceil(cycle(resetPercents, round) / faults.length),
    // In seconds: a period is 40% of the run, and a fault lasts for 25% of the run.
    every: timeLimitMs / 2500,
    for: timeLimitMs / 4000,
  };
  return {
    nemeses: faults.map((fault) => nemesisSpec('network', { fault, ...options })),
    // Connections are idle only under a light load.
    rate: turn === 'reset-idle' ? 10 : random.pick([30, 60]),
    timeLimitMs,
    isMixed: turn === 'mixed-resets',
  };
}

function drawHttpErrors(random: Random, config: SystemConfig, timeLimitMs = 15_000): ConnectionRun | null {
  if (!tolerates(config, httpErrors.name)) {
    return null;
  }
  // SDKs retry for a second or two. Only errors that outlast those retries reach the service's own
  // code.
  const options = { percent: random.pick([70, 100]), every: timeLimitMs / 3000, for: timeLimitMs / 6000 };
  return { nemeses: [nemesisSpec(httpErrors.name, options)], rate: 30, timeLimitMs };
}

/** One long outage of the dependency whose round it is. Without any, a node is isolated instead. */
function outage(turn: 'refusing' | 'silent', round: number, config: SystemConfig): ConnectionRun | null {
  const dependencies = [...dependenciesOf(config.system)];
  const [nodes, dependency] = dependencies.length === 0 ? [] : cycle(dependencies, round);
  const stop = turn === 'refusing' ? 'kill' : 'pause';
  const canStop = dependency !== undefined && survives(dependency, stop) && tolerates(config, stop);

  const forS = cycle(outagesS, round);
  const atS = forS / 4;
  const options = { ...(nodes === undefined ? { shape: 'isolate-one' } : { nodes }), at: atS, for: forS };
  // A dependency that would lose its data in a restart refuses as it does behind a proxy: each
  // handshake is reset.
  const onLinks =
    turn === 'refusing'
      ? nemesisSpec('network', { fault: 'reset-handshakes', percent: 100, ...options })
      : nemesisSpec('partition', options);
  // If the process may be stopped, that causes every refusing outage and every third silent one.
  const spec = canStop && (turn === 'refusing' || round % 3 === 2) ? nemesisSpec(stop, options) : onLinks;
  if (!tolerates(config, spec.name)) {
    return null;
  }
  return {
    nemeses: [spec],
    // The load is low, but 80 operations come before the outage, which is enough for a verdict.
    rate: Math.ceil(80 / atS),
    // The load ends before a client that is still backing off could miss `failoverMs`.
    timeLimitMs: (atS + forS) * 1000 + Math.min(4000, config.system.failoverMs ?? 4000),
    // A client that triples its delay after each attempt may sleep for twice as long as the outage
    // has lasted.
    recoveryTimeoutMs: (config.system.tuning?.defaults?.recoveryTimeoutMs ?? 30_000) + 2 * forS * 1000,
  };
}

/** Whether the system claims to survive every fault of this kind. */
function tolerates(config: SystemConfig, nemesis: string): boolean {
  return swarmFaults(config).some(({ name, options }) => name === nemesis && Object.keys(options).length === 0);
}

function cycle<Item>(items: readonly Item[], index: number): Item {
  return present(items[index % items.length], 'there is nothing to choose from');
}
