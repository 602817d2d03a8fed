// The plans of the swarm scenarios with *dense* faults: many short faults that overlap (see
// nemesis/dense.ts). Their runs are short and lightly loaded, so that the CPU time goes to
// elections, log repairs and restarts.
//
// Durations and rates scale with the election timeout. A `rate` is in operations per second, so
// `8000 / electionMs` means eight operations per election timeout.

import type { Range } from '../../base/duration.ts';
import { damagesFiles, type NemesisSpec, nemesisSpec, parseNemesis } from '../../nemesis/spec.ts';
import {
  allowedFaults,
  allows,
  isLimitedCrash,
  isSchedulable,
  mayUse,
  plainActions,
  withNemesisOptions,
} from '../../planning/allowed-faults.ts';
import {
  hasSpareReplica,
  hasStatus,
  type Need,
  type Plan,
  type Scenario,
  type ScenarioContext,
  type ScenarioRun,
} from '../../planning/scenario.ts';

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

/** The `dense` scenario always includes one of these nemeses, because they depose leaders. */
const mainKinds = ['partition', 'partition', 'power', 'pause', 'kill'];
const changeKinds = ['membership', 'transfer'];

/**
 * A plan assumes this election timeout if the system states none. The run then gets an extra
 * `measuringMs` to measure the real timeout.
 */
const assumedElectionMs = 300;
const measuringMs = 6000;

/** Returns the minimum election timeout, and a time limit of `count` such timeouts. */
function timesOf({ system, options }: ScenarioRun, count = 40) {
  const statedMs = system.tuning?.timing?.(options).electionTimeoutMs[0];
  const electionMs = statedMs ?? assumedElectionMs;
  return { electionMs, timeLimitMs: count * electionMs + (statedMs === undefined ? measuringMs : 0) };
}

export function allowsDenseFaults(context: ScenarioContext): boolean {
  return candidates(context, mainKinds).length > 0;
}

export function dense(run: ScenarioRun): Plan {
  const main = run.random.pick(candidates(run, mainKinds));
  const otherKinds = Object.keys(variants).filter((name) => name !== main.name);
  const others = candidates(run, otherKinds).filter(() => run.random.integer(1, 2) === 1);
  return densePlan(run, [main, ...others]);
}

/** One way to plan a scenario, with the condition for it. */
type Variant = readonly [Need, (run: ScenarioRun) => Plan];

/** Returns the fields of a scenario whose runs each draw one of the variants that apply. */
function oneOf(...variants: readonly Variant[]): Pick<Scenario, 'needs' | 'isDense' | 'plan'> {
  const plansOf = (context: ScenarioContext) => variants.filter(([need]) => need(context)).map(([, plan]) => plan);
  return {
    isDense: true,
    needs: [hasSpareReplica, (context) => plansOf(context).length > 0],
    plan: (run) => run.random.fork('variant').pick(plansOf(run))(run),
  };
}

const reorderedTransfers = combining(['network:target=one:fault=reorder:percent=30'], ['transfer:hops=3']);
/** TCP delivers an old leader's messages once the cut is healed, which may be terms later. */
const isolatedLeaders = combining(['partition:shape=isolate-leader']);

export const lateMessages = oneOf(reorderedTransfers, isolatedLeaders, [
  (context) => hasStatus(context) && allows(context, 'network'),
  stalledLinks,
]);

export const plannedChanges = oneOf(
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
    (run) => densePlan(run, [parseNemesis('membership:target=one:shape=absent')]),
  ],
);

export const diskFaults = oneOf(
  // Keep errors brief, so that a node which ignores one carries on with a working disk.
  [
    (context) => hasStatus(context) && allows(context, 'disk'),
    (run) => busyPlan(run, parseNemesis('disk:target=one:fault=eio:for=15ms')),
  ],
  // Keep outages short to fit in many power cuts, because only some of them tear a write.
  [mayUse('power'), (run) => densePlan(run, [parseNemesis('power:target=one:call=tear:for=10ms')])],
  // Default runs never combine damage to files with other faults, so other scenarios rarely have
  // it.
  [(context) => fileDamage(context).length > 0, (run) => densePlan(run, [run.random.pick(fileDamage(run))])],
);

function fileDamage(context: ScenarioContext): readonly NemesisSpec[] {
  return candidates(context, ['disk']).filter(damagesFiles);
}

/** A shorter run under more load, for a fault that only affects the requests in flight. */
function busyPlan(run: ScenarioRun, fault: NemesisSpec): Plan {
  const { electionMs, timeLimitMs } = timesOf(run, 20);
  return { ...densePlan(run, [fault]), timeLimitMs, rate: Math.ceil(8000 / electionMs) };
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
    (run) => densePlan(run, allowed(run).map(run.random.pick)),
  ];
}

/**
 * Plans link delays of the order of an election timeout, so that candidates compete, and responses
 * arrive in later terms. Nodes also restart quickly, and get messages sent before their crash.
 */
function stalledLinks(run: ScenarioRun): Plan {
  const { given, random } = run;
  const { electionMs, timeLimitMs } = timesOf(run);
  // Use shorter delays if all links are affected, or no election would ever finish.
  const target = random.pick(['one', 'all']);
  const delayMs = Math.ceil(random.pick(target === 'all' ? [0.15, 0.3] : [0.6, 2]) * electionMs);
  const fromMs = Math.floor((given.timeLimitMs ?? timeLimitMs) / 10);
  const stall = nemesisSpec('network', { target, fault: 'delay', delay: `${delayMs}ms`, from: `${fromMs}ms` });

  // Limit the number of crashes, because restarts cost much CPU time. Dense faults are triggered by
  // the nodes' own activity, so each restart could set off another crash.
  const [crash] = random.shuffle(['kill', 'power'].filter((name) => allows(run, name)));
  const restarts = crash === undefined ? [] : [nemesisSpec(crash, { target: 'one', for: '10ms', times: 30 })];
  return { ...densePlan(run, [stall, ...restarts]), rate: Math.ceil(5000 / electionMs) };
}

/**
 * Plans one long fault, followed by a period without faults. This covers what dense faults miss:
 * they end before connections or requests time out, and leave no time to notice a slow recovery.
 */
export function longOutage(run: ScenarioRun): Plan | null {
  const { given, random } = run;
  const { electionMs } = timesOf(run);
  if (given.timeLimitMs !== undefined) {
    return null;
  }

  const atMs = random.integer(5, 10) * electionMs;
  const spec = random.pick(candidates(run, [...mainKinds, 'partition', 'network', 'network']));
  // Packet loss affects requests without deposing the leader, so it gets more load and less time.
  const isLossy = spec.name === 'network' && Object.keys(spec.options).length === 0;
  const fault = isLossy ? withNemesisOptions(spec, { target: 'all', fault: 'loss', percent: 10 }) : spec;
  const forMs = (isLossy ? 10 : random.integer(15, 70)) * electionMs;
  return {
    ...densePlan(run, []),
    nemeses: [withNemesisOptions(fault, { at: `${atMs}ms`, for: `${forMs}ms` })],
    timeLimitMs: atMs + forMs + 30 * electionMs,
    rate: Math.ceil((isLossy ? 3000 : 1000) / electionMs),
  };
}

/** Returns the specs of these nemeses that the system and the user allow as dense faults. */
function candidates(context: ScenarioContext, kinds: readonly string[]): readonly NemesisSpec[] {
  const allowed = allowedFaults(context).filter((spec) => isSchedulable(spec) && !isLimitedCrash(spec));
  return kinds.flatMap((kind) => allowed.filter(({ name }) => name === kind));
}

export function hasStartTimes({ options }: NemesisSpec): boolean {
  return 'at' in options || 'every' in options;
}

/** Plans a short, light run. Its faults are dense, unless they say when they start. */
export function densePlan(run: ScenarioRun, faults: readonly NemesisSpec[]): Plan {
  const { random } = run;
  // So light a load rarely makes a node take a snapshot by itself.
  const addsActions = faults.every(({ name }) => name !== 'action') && random.fork('actions').integer(1, 4) > 1;
  const actions = addsActions && !faults.some(damagesFiles) && !faults.every(hasStartTimes) ? plainActions(run) : [];
  const nemeses = [...faults, ...actions].map((spec) => {
    const drawn = Object.keys(spec.options).length > 0 ? {} : random.pick(variants[spec.name] ?? [{}]);
    return hasStartTimes(spec) ? spec : withNemesisOptions(spec, { ...drawn, every: 'dense' });
  });

  const { electionMs, timeLimitMs } = timesOf(run);
  const latencyUs = (sharesOfTimeout: readonly number[]): Range => {
    const maxUs = Math.ceil(random.pick(sharesOfTimeout) * electionMs * 1000);
    return [Math.ceil(maxUs / 10), maxUs];
  };
  return {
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
