import { UsageError } from '../../base/errors.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import { clock } from '../../nemesis/faults/clock.ts';
import { directory } from '../../nemesis/faults/directory.ts';
import { disk } from '../../nemesis/faults/disk.ts';
import { kill } from '../../nemesis/faults/kill.ts';
import { membership } from '../../nemesis/faults/membership.ts';
import { network } from '../../nemesis/faults/network.ts';
import { partition } from '../../nemesis/faults/partition.ts';
import { pause } from '../../nemesis/faults/pause.ts';
import { power } from '../../nemesis/faults/power.ts';
import { transfer } from '../../nemesis/faults/transfer.ts';
import type { NemesisKind } from '../../nemesis/nemesis.ts';
import { isModule, nemesisKinds } from '../../nemesis/spec.ts';
import { drawNodeOptions, drawTiming } from '../../node/drawn-options.ts';
import { dependenciesOf, type SystemDefinition } from '../../system/definition.ts';
import { stepKinds } from '../../system/observer.ts';
import { broadcast } from '../../workload/catalog/broadcast.ts';
import { sessions } from '../../workload/catalog/sessions.ts';
import { workloadsOf } from '../../workload/workloads.ts';
import { completeOptions, defaultTimeLimitMs, type GivenOptions, type RunOptions } from '../options.ts';
import { ownBug, ownSystem } from '../own-system.ts';
import type { Mix } from './steering.ts';

/**
 * Chooses the options for one run in a swarm. Options that the user did not specify are randomized, so each run gets a different mix of faults,
 * sizes, rates and timeouts (swarm testing; Groce et al., 2012). Each option is drawn from its own random stream, so specifying one does not affect
 * the others.
 *
 * By default, the options are derived from the run's `seed`. Pass an earlier run's `mix` to reuse its options with a new seed.
 */
export function drawOptions(asked: GivenOptions, seed: number, mix: Mix = { faults: seed, others: seed }): RunOptions {
  const random = seededRandom(mix.others).fork('swarm');
  const ofFaults = seededRandom(mix.faults).fork('swarm');
  const own = asked.nemeses?.find((spec) => isModule(spec.replace(/:.*/, '')));
  if (own !== undefined) {
    throw new UsageError('bad-option', `--nemesis ${own}: a swarm has no nemeses of your own`, {
      remedy: 'Make one run at a time: leave out --seeds.',
    });
  }
  const given = withFaultsOfBug(asked, ofFaults.fork('bug'));
  const system = given.system?.definition ?? ownSystem;
  const nodeCount = given.nodeCount ?? system.nodes ?? drawNodeCount(ofFaults.fork('nodes'), given);
  // Timeout, snapshot and limit options apply only to the built-in Raft node.
  const timing = given.system === undefined ? drawTiming(random, given) : null;
  const isAlone = ofFaults.fork('alone').integer(1, 6) === 1;
  const drawnRate = random.fork('rate').pick(system.program === undefined ? ratesPerS : programRatesPerS);
  const timeLimitMs =
    given.timeLimitMs ?? (isAlone || given.nemeses !== undefined ? defaultTimeLimitMs : mixedMs(drawnRate));
  const kinds = nemesisKinds.filter(
    (kind) => suits(kind, system) && !(given.leaseClockDrift != null && kind === clock),
  );
  const nemeses = [
    ...(isAlone ? [] : drawLostResponses(ofFaults.fork('lost responses'), system, timeLimitMs)),
    ...drawNemeses(ofFaults.fork('nemeses'), { system, kinds, nodeCount, timeLimitMs, isAlone }),
  ];
  const rate = given.rate ?? drawnRate;
  const linkLatencyUs =
    given.linkLatencyUs ?? drawLinkLatencyUs(random.fork('link latency'), timing?.electionTimeoutMs[0]);
  const syncLatencyUs = given.syncLatencyUs ?? random.fork('sync latency').pick(syncLatenciesUs);
  const workload = given.workload ?? (given.bug == null ? drawWorkload(random, system) : ownBug(given.bug).workload);
  const ofNodes =
    timing === null
      ? {}
      : drawNodeOptions(random, {
          bug: given.bug ?? null,
          nemeses: given.nemeses ?? nemeses,
          opensSessions: workload === sessions.name,
          messages: (drawnRate * timeLimitMs) / 1000,
          underWay: (rate * (2 * linkLatencyUs[1] + syncLatencyUs[1])) / 1e6,
        });
  const options = completeOptions(
    {
      nodeCount,
      workload,
      nemeses,
      timeLimitMs,
      rate,
      concurrency: { perNode: random.fork('concurrency').pick(ordersMessages(workload) ? [1, 2, 4, 20] : [1, 2, 4]) },
      ...timing,
      ...ofNodes,
      linkLatencyUs,
      syncLatencyUs,
      readLatencyUs: random.fork('read latency').pick(readLatenciesUs),
      ...given,
    },
    seed,
  );
  const undrawn = system.survives?.filter((spec) =>
    nemesisKinds.some(({ name, draw }) => !draw && spec.split(':')[0] === name),
  );
  if (given.nemeses !== undefined || !undrawn?.length) return options;
  throw new UsageError('bad-option', `survives: a swarm cannot draw ${undrawn.join(', ')}`, {
    remedy: 'Name the faults with --nemesis, or use --backend docker.',
  });
}

/** Chooses a workload. The built-in node gets `sessions` more often, because no other workload reaches its limit on sessions. */
function drawWorkload(random: Random, system: SystemDefinition): string {
  if (system === ownSystem && random.fork('sessions').integer(1, 10) === 1) return sessions.name;
  return random.fork('workload').pick(workloadsOf(system)).name;
}

/**
 * Whether a workload's checker only compares the order of delivered messages. That check is cheap, so such a workload may get many clients per node,
 * which makes an isolated leader accumulate many uncommitted entries. Other workloads' checkers could take too long with that many concurrent
 * operations.
 */
function ordersMessages(workload: string): boolean {
  return workload === broadcast.name || workload === sessions.name;
}

/**
 * If the user enabled a planted bug with `--bug` but chose no nemeses, half of the runs get the faults known to expose that bug. Random faults would
 * rarely trigger some of these bugs.
 */
function withFaultsOfBug(given: GivenOptions, random: Random): GivenOptions {
  if (given.bug == null || given.nemeses !== undefined || random.integer(1, 2) === 1) return given;
  const { nemeses, nodeOptions } = ownBug(given.bug);
  return { nemeses, ...nodeOptions, ...given };
}

/**
 * The virtual duration of a run with multiple nemeses, in milliseconds. It is kept short, because many short runs reach more rare states than a few
 * long ones do.
 */
function mixedMs(rate: number): number {
  return rate >= 200 ? 5000 : 10_000;
}

/** Chooses the node count, usually three or five. If the user specified nemeses, the count is large enough to support them. */
function drawNodeCount(random: Random, given: GivenOptions): number {
  const sizes = [3, 3, 3, 3, 5, 5, 5, 5, 4, 7, 2, 1];
  const feasible = sizes.filter((nodeCount) => isFeasible({ ...given, nodeCount, nemeses: given.nemeses ?? [] }));
  return random.pick(feasible.length > 0 ? feasible : sizes);
}

function isFeasible(given: GivenOptions): boolean {
  try {
    completeOptions(given, 0);
    return true;
  } catch (error) {
    if (error instanceof UsageError) return false;
    throw error;
  }
}

/** Network link latency ranges, in microseconds: within a rack, within a data centre, across a city, and over an unreliable path. */
const linkLatenciesUs = [
  [10, 50],
  [50, 500],
  [1000, 5000],
  [100, 20_000],
] as const;

/** Disk sync latency ranges, in microseconds, from a fast SSD to a busy hard disk. */
const syncLatenciesUs = [
  [50, 200],
  [200, 2000],
  [1000, 10_000],
  [500, 30_000],
] as const;

/** The possible request rates for a run, in operations per second. */
const ratesPerS = [10, 50, 100, 200, 400];
/**
 * The request rates for Node.js programs, in operations per second. They are low because each operation costs such a program about a millisecond of
 * CPU time.
 */
const programRatesPerS = [5, 10, 30, 100];

/** Disk read latency ranges, in microseconds, from a page cache hit to a busy hard disk. */
const readLatenciesUs = [
  [5, 50],
  [100, 1000],
  [1000, 20_000],
] as const;

/**
 * Chooses the simulated network's latency range, in microseconds. The maximum latency is at most a tenth of the shortest election timeout, because
 * Raft requires message delivery to be much faster than that timeout (Raft paper, section 5.6). For a user's system the timeout is unknown, so 300 ms
 * is assumed. Most real timeouts are longer.
 */
function drawLinkLatencyUs(random: Random, shortestElectionMs = 300) {
  return random.pick(linkLatenciesUs.filter(([, longestUs]) => 10 * longestUs <= shortestElectionMs * 1000));
}

/**
 * Whether a swarm may use this nemesis against a system. The system must have the functions that the nemesis needs. If the system has a `survives`
 * list, the nemesis must be on it.
 *
 * Without such a list, every nemesis is allowed except `disk`. That one also requires the system to define `observer.damage`, because many programs
 * store nothing on disk.
 */
function suits(kind: NemesisKind, system: SystemDefinition): boolean {
  if (kind.takes !== undefined && system.administration?.[kind.takes] === undefined) return false;
  if (kind === directory && system.observer?.directories === undefined) return false;
  if (system.survives === undefined) return kind !== disk || system.observer?.damage !== undefined;
  return system.survives.some((spec) => spec.split(':')[0] === kind.name);
}

/**
 * Returns the options that the system's `survives` list fixes for this nemesis. For example, `kill:target=one` gives `{ target: 'one' }`. If the list
 * names the nemesis several times, one entry is drawn. Undefined if that entry has no options.
 */
function promised({ name }: NemesisKind, { survives = [] }: SystemDefinition, random: Random) {
  const entries = survives.map((spec) => spec.split(':')).filter(([kind]) => kind === name);
  const [, ...options] = entries.length === 0 ? [] : random.pick(entries);
  if (options.length === 0) return undefined;
  return Object.fromEntries(options.map((option) => option.split('=') as [string, string]));
}

interface DrawnFaults {
  readonly system: SystemDefinition;
  readonly kinds: readonly NemesisKind[];
  readonly nodeCount: number;
  readonly timeLimitMs: number;
  readonly isAlone: boolean;
}

/**
 * Chooses a run's nemeses and their options.
 *
 * If `isAlone` is set, the run gets a single nemesis. Its faults are often long enough to test that the system makes progress during a fault.
 *
 * Otherwise, the run gets one of these, as far as the system supports them:
 * - In a third of the runs, a nemesis that attacks every newly elected leader.
 * - In a quarter of the runs, a nemesis that strikes when a node takes a particular step, such as a snapshot.
 * - In a twelfth of the runs each, repeated power cuts in the middle of writes, and planned changes under which no call may fail.
 * - In the remaining runs, a random subset of all nemeses.
 */
function drawNemeses(
  random: Random,
  { system, kinds, nodeCount, timeLimitMs, isAlone }: DrawnFaults,
): readonly string[] {
  // The possible intervals between the starts of consecutive faults. Systems other than the built-in one get longer intervals. They may take a second
  // or more to elect a leader, so with more frequent faults they would never serve clients.
  // A lone node, or a Raft cluster of two, stops serving under any fault. It gets few and short faults, or too little would succeed to check it.
  const machineCount = nodeCount + dependenciesOf(system).size;
  const isFragile = nodeCount <= (system === ownSystem ? 2 : 1);
  const periodsMs = system === ownSystem && !isFragile ? [600, 1200, 2000, 5000] : [2000, 5000];
  const feasible = kinds.flatMap((kind) => {
    if (kind.needsSeveralNodes && machineCount < 2) return [];
    const drawn = kind.draw?.(random.fork(kind.name), machineCount);
    const fixed = promised(kind, system, random.fork(`survives ${kind.name}`));
    return drawn === undefined ? [] : [{ kind, options: fixed ?? drawn }];
  });
  // Include each nemesis with probability 1/3. The directory nemesis gets only 1/6, because it starts extra clusters from copies of the nodes' data,
  // which is CPU-intensive.
  const chosen = feasible.filter(({ kind }) => !isAlone && random.integer(1, kind === directory ? 6 : 3) === 1);
  if (chosen.length === 0 && feasible.length > 0) chosen.push(random.pick(feasible));
  const specs = (isFragile ? random.shuffle(chosen).slice(0, 2) : chosen).map(({ kind, options }) => {
    if (['every', 'for', 'at'].some((name) => name in options)) return specOf(kind.name, options);
    // Cap the interval between faults at half the run's duration, so that at least one fault occurs.
    const drawnMs = random.pick(isAlone ? [6000, 10_000, 14_000] : periodsMs);
    const everyMs = Math.min(drawnMs, Math.ceil(timeLimitMs / 2));
    const forMs = (everyMs * random.pick(isFragile ? [5, 10, 30] : [30, 60, 80])) / 100;
    return specOf(kind.name, { ...options, every: everyMs / 1000, for: forMs / 1000 });
  });
  // Whether faults may deliberately target the leader. This needs at least three nodes and a `status` function to find the leader. The system must
  // also have no `survives` list, which would restrict the faults.
  const canAim = system.status !== undefined && system.survives === undefined && nodeCount > 2;
  const moment = random.integer(1, 12);
  // Only the built-in system reports its steps, and only its storage and availability are checked from the inside.
  if (isAlone || !canAim || moment > (system === ownSystem ? 9 : 4)) return specs;
  if (moment === 9) return drawPlannedChanges(random, timeLimitMs);
  if (moment === 8) {
    const target = random.pick(['leader', 'one', 'all']);
    return [specOf(power.name, { target, call: random.integer(1, 4), every: 0.6, for: 0.1 })];
  }
  if (moment > 4) return drawStepNemeses(random, specs);
  const ofLeaders = nemesisKinds.filter(({ atLeader }) => atLeader !== undefined);
  const { name, atLeader } = random.integer(1, 2) === 1 ? partition : random.pick(ofLeaders);
  const spec = specOf(name, { ...atLeader, every: 'election' });
  // Combine the leader-targeting nemesis with at most one other. With more, leaders would often be deposed before doing anything. The most likely
  // second nemesis delays or reorders messages, because only then can an old leader's requests arrive after the next leader has taken over.
  const late = specOf(network.name, { fault: random.pick(['reorder', 'delay']), every: 1.2, for: 0.9 });
  return [[spec], [spec, random.pick(specs)], [spec, late]][random.integer(0, 2)] ?? [spec];
}

/**
 * In a third of the runs, returns a nemesis that loses responses of the system's dependencies, as the default plans of single runs do. Unsafe retries
 * are a common bug of services, and the other nemeses rarely expose them.
 */
function drawLostResponses(random: Random, system: SystemDefinition, timeLimitMs: number): readonly string[] {
  const nodes = [...dependenciesOf(system).keys()].join('+');
  if (nodes === '' || system.survives !== undefined || random.integer(1, 3) > 1) return [];
  return [specOf(network.name, { fault: 'answers', nodes, every: timeLimitMs / 4000, for: timeLimitMs / 8000 })];
}

/** Chooses leadership transfers or membership changes. In half of the runs, a minority is down most of the time, which leaves a bare majority. */
function drawPlannedChanges(random: Random, timeLimitMs: number): readonly string[] {
  const often = { every: 1.2, for: 0.6 };
  const changes = [specOf(transfer.name, { hops: random.pick([1, 3]), ...often }), specOf(membership.name, often)];
  const down = specOf(kill.name, { target: 'minority', every: timeLimitMs / 1000, for: (0.9 * timeLimitMs) / 1000 });
  return random.integer(1, 2) === 1 ? [random.pick(changes)] : [random.pick(changes), down];
}

/**
 * Chooses a nemesis whose faults are triggered when a node takes a particular step, such as a snapshot. Some steps, such as a membership change or a
 * restart, do not happen under client load alone, so a second nemesis is added to cause them. If the step is becoming a candidate, half of the runs
 * add leadership transfers, which start an election while the old leader is still running.
 */
function drawStepNemeses(random: Random, specs: readonly string[]): readonly string[] {
  const kind = random.pick([kill, power, pause, partition]);
  const step = random.pick(stepKinds);
  // The fault targets either the node taking the step or the leader, which is often waiting for that node.
  const place = random.integer(1, 3) === 1 ? 'leader' : 'one';
  const whom = kind === partition ? { shape: `isolate-${place}` } : { target: place };
  const spec = specOf(kind.name, { ...whom, every: step, for: random.pick([0.05, 0.2, 1]) });
  const cause = {
    candidacy: random.integer(1, 2) === 1 ? null : specOf(transfer.name, { hops: 3, every: 1.2, for: 0.6 }),
    ...{ snapshot: null, change: specOf(membership.name, { every: 1.2, for: 0.6 }) },
    start: specOf(random.pick([kill, power]).name, { every: 1.2, for: 0.6 }),
    'catch-up': specOf(partition.name, { shape: 'isolate-one', every: 1.2, for: 0.8 }),
  }[step];
  if (cause !== null) return [spec, cause];
  return random.integer(1, 2) === 1 ? [spec] : [spec, random.pick(specs)];
}

function specOf(name: string, options: Readonly<Record<string, string | number>>): string {
  return [name, ...Object.entries(options).map(([option, value]) => `${option}=${value}`)].join(':');
}
