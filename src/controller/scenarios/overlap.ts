// Plans the scenario `overlap`: many short faults (nemesis/sources/overlap.ts). Its runs are short
// and lightly loaded, so that the CPU time goes to elections, log repairs and restarts.
//
// Durations and rates scale with the election timeout. A `rate` is in operations per second, so
// `8000 / electionMs` means eight operations per election timeout.

import type { Range } from '../../base/duration.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { assumedUnitMs } from '../../nemesis/sources/overlap.ts';
import { isModule, nemesisSpec, parseNemesis, traitsOf } from '../../nemesis/spec.ts';
import { hasTiming } from '../../nemesis/timing.ts';
import { allowedFaults, allows, isLimitedCrash, mayUse, plainActions, withNemesisOptions } from './allowed-faults.ts';
import {
  hasStatus,
  type Need,
  need,
  needsReplicas,
  needsSimulator,
  type Plan,
  type Scenario,
  type ScenarioContext,
  type ScenarioRun,
} from './scenario.ts';
import { oneShotSchedule } from './schedules.ts';

/**
 * The alternative options of each nemesis. A run picks one entry at random. Here and in the lists
 * below, an entry is repeated to make it more likely.
 */
const variants: Readonly<Record<string, readonly NemesisSpec['options'][]>> = {
  partition: [{ shape: 'isolate-one' }, { shape: 'isolate-one' }, {}],
  kill: [{}, {}, { signal: 'term' }],
  power: [{}, {}, { call: 'tear' }, { target: 'all' }],
  pause: [{ target: 'one' }],
  network: [{ target: 'one', fault: 'reorder', percent: '30' }, { delay: '20ms' }],
  disk: [
    { fault: 'slow', delay: '20ms' },
    { target: 'one', fault: 'eio' },
    { target: 'one', delay: '20ms' },
  ],
  membership: [{}, { shape: 'churn' }],
  transfer: [{ hops: '1' }, { hops: '5' }],
};

/** A mix of faults always includes one of these nemeses, because they depose leaders. */
const mainKinds = ['partition', 'partition', 'power', 'pause', 'kill'];
const changeKinds = ['membership', 'transfer'];

/** A run gets this much extra time to measure the election timeout, if the system states none. */
const measuringMs = 6000;

/** Returns the minimum election timeout, and a time limit of `count` such timeouts. */
function timesOf({ system, options }: ScenarioRun, count = 40) {
  const statedMs = system.tuning?.timing?.(options).electionTimeoutMs[0];
  const electionMs = statedMs ?? assumedUnitMs;
  return { electionMs, timeLimitMs: count * electionMs + (statedMs === undefined ? measuringMs : 0) };
}

/** One way to plan the scenario, with the condition for it. */
type Variant = readonly [holds: Need['holds'], plan: (run: ScenarioRun) => Plan];

const mix: Variant = [
  (context) => candidates(context, mainKinds).length > 0,
  (run) => {
    const main = run.random.pick(candidates(run, mainKinds));
    const otherKinds = Object.keys(variants).filter((name) => name !== main.name);
    const modules = allowedFaults(run).filter(({ name }) => isModule(name));
    const others = [...candidates(run, otherKinds), ...modules].filter(() => run.random.integer(1, 2) === 1);
    return overlapPlan(run, [main, ...others]);
  },
];

const reorderedTransfers = combining(['network:target=one:fault=reorder:percent=30'], ['transfer:hops=3']);
/** TCP delivers an old leader's messages once the cut is healed, which may be terms later. */
const isolatedLeaders = combining(['partition:shape=isolate-leader']);

const lateMessages: readonly Variant[] = [
  reorderedTransfers,
  isolatedLeaders,
  [(context) => hasStatus(context) && allows(context, 'network'), stalledLinks],
];

const plannedChanges: readonly Variant[] = [
  [
    (context) => candidates(context, changeKinds).length > 0,
    (run) => busyPlan(run, run.random.pick(candidates(run, changeKinds))),
  ],
  combining(['membership:target=one:shape=replace', 'membership:shape=churn'], ['partition:shape=isolate-one']),
  combining(
    ['membership:target=one:shape=concurrent'],
    ['partition:shape=isolate-one', 'partition:shape=isolate-leader', 'kill:target=one'],
  ),
  [
    (context) => hasStatus(context) && allows(context, 'membership') && allows(context, 'partition'),
    (run) => overlapPlan(run, [parseNemesis('membership:target=one:shape=absent')]),
  ],
];

const diskFaults: readonly Variant[] = [
  // Keep errors brief, so that a node which ignores one carries on with a working disk.
  [
    (context) => hasStatus(context) && allows(context, 'disk'),
    (run) => busyPlan(run, parseNemesis('disk:target=one:fault=eio:for=15ms')),
  ],
  // Keep outages short to fit in many power cuts, because only some of them tear a write.
  [mayUse('power').holds, (run) => overlapPlan(run, [parseNemesis('power:target=one:call=tear:for=10ms')])],
];

/** Returns the plans that apply, in groups that take turns. */
function groupsOf(context: ScenarioContext) {
  return [[mix], lateMessages, plannedChanges, diskFaults]
    .map((group) => group.filter(([holds]) => holds(context)).map(([, plan]) => plan))
    .filter((plans) => plans.length > 0);
}

export const overlapScenario: Scenario = {
  name: 'overlap',
  summary: 'many short faults of a few kinds at once',
  needs: [
    needsReplicas,
    needsSimulator,
    need('a fault that may hit any node, such as partition', (context) => groupsOf(context).length > 0),
  ],
  // Without `status`, faults cannot aim at leaders or events.
  weights: { virtual: (context) => groupsOf(context).length * (hasStatus(context) ? 20 : 5) },
  hasShortFaults: true,
  plan: (run) => {
    const groups = groupsOf(run);
    return run.random.fork('variant').pick(groups[run.turn % groups.length]!)(run);
  },
};

/** A shorter run under more load, for a fault that only affects the requests in flight. */
function busyPlan(run: ScenarioRun, fault: NemesisSpec): Plan {
  const { electionMs, timeLimitMs } = timesOf(run, 20);
  return { ...overlapPlan(run, [fault]), timeLimitMs, rate: Math.ceil(8000 / electionMs) };
}

/**
 * Returns a variant that combines specific faults, to focus on one part of the
 * protocol. Each argument lists alternative nemeses, and a run draws one from each list.
 */
function combining(...choices: readonly (readonly string[])[]): Variant {
  const allowed = (context: ScenarioContext) =>
    choices.map((texts) => texts.map(parseNemesis).filter(({ name }) => allows(context, name)));
  return [
    (context) => hasStatus(context) && allowed(context).every((specs) => specs.length > 0),
    (run) => overlapPlan(run, allowed(run).map(run.random.pick)),
  ];
}

/**
 * Plans link delays of the order of an election timeout, so that candidates compete, and responses
 * arrive in later terms. Nodes also restart quickly, and get messages sent before their crash.
 */
function stalledLinks(run: ScenarioRun): Plan {
  const { random } = run;
  const { electionMs } = timesOf(run);
  // Use shorter delays if all links are affected, or no election would ever finish.
  const target = random.pick(['one', 'all']);
  const delayMs = Math.ceil(random.pick(target === 'all' ? [0.15, 0.3] : [0.6, 2]) * electionMs);
  const stall = nemesisSpec('network', { target, fault: 'delay', delay: `${delayMs}ms` });

  const [crash] = random.shuffle(['kill', 'power'].filter((name) => allows(run, name)));
  const restarts = crash === undefined ? [] : [nemesisSpec(crash, { target: 'one', for: '10ms' })];
  return { ...overlapPlan(run, [stall, ...restarts]), rate: Math.ceil(5000 / electionMs) };
}

export const longOutageScenario: Scenario = {
  name: 'long-outage',
  summary: 'one fault outlasts the timeouts of connections and requests',
  needs: [needsReplicas, need('partition, kill, power or pause, without a target', mix[0])],
  weights: { virtual: (context) => (hasStatus(context) ? 8 : 1) },
  hasShortFaults: true,
  plan: longOutage,
};

/**
 * Short faults end before connections or requests time out, and leave no time to notice a slow
 * recovery. Actions begin before the fault, because the closing phase retests only those that have
 * worked, and would miss one that the fault breaks for good.
 */
function longOutage(run: ScenarioRun): Plan {
  const { given, random } = run;
  const { electionMs } = timesOf(run);
  const spec = random.pick(candidates(run, [...mainKinds, 'partition', 'network', 'network']));
  // Packet loss affects requests without deposing the leader, so it gets more load and less time.
  const isLossy = spec.name === 'network' && Object.keys(spec.options).length === 0;
  const fault = isLossy ? withNemesisOptions(spec, { target: 'all', fault: 'loss', percent: 10 }) : spec;

  const atMs = random.integer(5, 10) * electionMs;
  const forMs = (isLossy ? 10 : random.integer(15, 70)) * electionMs;
  const timeLimitMs = atMs + forMs + 30 * electionMs;
  const scale = (given.timeLimitMs ?? timeLimitMs) / timeLimitMs;
  const outage = withNemesisOptions(fault, oneShotSchedule(scale, atMs / 1000, forMs / 1000));
  return {
    ...overlapPlan(run, [outage]),
    nemeses: [outage, ...plainActions(run, atMs / 4000)],
    timeLimitMs,
    rate: Math.ceil((isLossy ? 3000 : 1000) / electionMs),
  };
}

/** Returns the specs of these nemeses that the system and the user allow as short faults. */
function candidates(context: ScenarioContext, kinds: readonly string[]): readonly NemesisSpec[] {
  const allowed = allowedFaults(context).filter((spec) => !hasTiming(spec) && !isLimitedCrash(spec));
  return kinds.flatMap((kind) => allowed.filter(({ name }) => name === kind));
}

export function hasStartTimes({ options }: NemesisSpec): boolean {
  return 'at' in options || 'every' in options;
}

/** Plans a short, light run. Its faults are on timers instead if any says when it starts. */
export function overlapPlan(run: ScenarioRun, faults: readonly NemesisSpec[]): Plan {
  const { random } = run;
  const isTimed = faults.some(hasStartTimes);
  // So light a load rarely makes a node take a snapshot by itself.
  const addsActions = faults.every(({ name }) => name !== 'action') && random.fork('actions').integer(1, 4) > 1;
  const actions =
    addsActions && !faults.some((spec) => traitsOf(spec).damagesFiles) && !isTimed ? plainActions(run) : [];
  const nemeses = [...faults, ...actions].map((spec) => {
    const drawn = Object.keys(spec.options).length > 0 ? {} : random.pick(variants[spec.name] ?? [{}]);
    return withNemesisOptions(spec, drawn);
  });

  const { electionMs, timeLimitMs } = timesOf(run);
  const latencyUs = (sharesOfTimeout: readonly number[]): Range => {
    const maxUs = Math.ceil(random.pick(sharesOfTimeout) * electionMs * 1000);
    return [Math.ceil(maxUs / 10), maxUs];
  };
  return {
    source: isTimed ? 'timed' : 'overlap',
    nemeses,
    timeLimitMs,
    // Skip the final restart in three of four runs, because it costs a tenth of a short run. Keep
    // it with power faults, where it cuts the power of all nodes and is the best test of
    // durability.
    ...(random.integer(1, 4) > 1 && !faults.some(({ name }) => name === 'power') && { finalRestart: 'none' }),
    rate: Math.ceil((random.pick([1, 2, 3]) * 1000) / electionMs),
    concurrency: { perNode: random.pick([2, 4]) },
    opTimeoutMs: [16 * electionMs, 16 * electionMs],
    // Scale latencies to the election timeout, so that a node can catch up between two faults.
    latencyUs: { link: latencyUs([0.01, 0.05]), sync: latencyUs([0.03, 0.08]), read: [5, 50] },
  };
}
