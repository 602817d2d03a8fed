// The plans of the swarm scenarios with dense faults (nemesis/dense.ts). Their runs are short and
// lightly loaded, so that the CPU time goes to elections, repairs and restarts.

import type { Range } from '../../base/duration.ts';
import { type NemesisSpec, nemesisSpec, parseNemesis } from '../../nemesis/spec.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import { allowedFaults, allows, isSchedulable, withNemesisOptions } from './allowed-faults.ts';
import { hasSpareReplica, type Plan, type Scenario, type ScenarioContext, type Turn } from './scenario.ts';

/** The kinds of dense faults, each with the options of which a run draws one set. */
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

/** Each dense run has one of these, which depose leaders. */
const mainKinds = ['partition', 'partition', 'power', 'pause', 'kill'];
const changeKinds = ['membership', 'transfer'];

export function allowsDenseFaults(context: ScenarioContext): boolean {
  return candidates(context, mainKinds).length > 0;
}

export function allowsPlannedChanges(context: ScenarioContext): boolean {
  return candidates(context, changeKinds).length > 0;
}

export function dense(turn: Turn): Plan {
  const main = turn.random.pick(candidates(turn, mainKinds));
  const otherKinds = Object.keys(variants).filter((name) => name !== main.name);
  const others = candidates(turn, otherKinds).filter(() => turn.random.integer(1, 2) === 1);
  return densePlan(turn, [main, ...others]);
}

export function plannedChanges(turn: Turn): Plan {
  return busyPlan(turn, turn.random.pick(candidates(turn, changeKinds)));
}

export function diskErrors(turn: Turn): Plan {
  // A brief fault fails one call, and lets the code that mishandles the error go on.
  return busyPlan(turn, nemesisSpec('disk', { target: 'one', fault: 'eio', for: '15ms' }));
}

/** A shorter run under more load, for a fault that only affects the requests in flight. */
function busyPlan(turn: Turn, fault: NemesisSpec): Plan {
  const plan = densePlan(turn, [fault]);
  const electionMs = turn.system.tuning?.timing?.(turn.options).electionTimeoutMs[0];
  return electionMs === undefined
    ? plan
    : { ...plan, timeLimitMs: 20 * electionMs, rate: Math.ceil(8000 / electionMs) };
}

/**
 * The row of a scenario that combines these faults, so that its runs spend their time in one part
 * of the protocol. Each argument lists alternatives, of which a run draws an allowed one.
 */
export function combining(
  ...choices: readonly (readonly string[])[]
): Required<Pick<Scenario, 'applies' | 'isDense' | 'plan'>> {
  const allowed = (context: ScenarioContext) =>
    choices.map((texts) => texts.map(parseNemesis).filter(({ name }) => allows(context, name)));
  return {
    isDense: true,
    applies: (context) => hasSpareReplica(context) && allowed(context).every((specs) => specs.length > 0),
    plan: (turn) => densePlan(turn, allowed(turn).map(turn.random.pick)),
  };
}

/**
 * Like `combining`, for a short run under `operations` operations per election timeout, so that
 * writes never pause for a node that is behind. The system must have the options that it sets.
 */
export function underSteadyLoad(
  operations: number,
  systemOptions: SystemOptions,
  faults: readonly string[],
): Required<Pick<Scenario, 'applies' | 'isDense' | 'systemOptions' | 'plan'>> {
  const row = combining(faults);
  return {
    ...row,
    applies: (context) => Object.keys(systemOptions).every((name) => name in context.options) && row.applies(context),
    systemOptions: () => systemOptions,
    plan: (turn) => {
      const plan = row.plan(turn);
      const electionMs = turn.system.tuning?.timing?.(turn.options).electionTimeoutMs[0];
      if (plan === null || electionMs === undefined) {
        return null;
      }
      const rate = Math.ceil((1000 * operations) / electionMs);
      return { ...plan, timeLimitMs: 20 * electionMs, rate, concurrency: { perNode: 4 } };
    },
  };
}

export function tornWrites(turn: Turn): Plan {
  // Short outages leave time for more cuts, of which only some tear a write.
  return densePlan(turn, [nemesisSpec('power', { target: 'one', call: 'tear', for: '10ms' })]);
}

/**
 * Dense faults end before a connection or a request times out, and the next one excuses a slow
 * recovery. This run has the same short timeouts, but one fault that outlasts them, and then none.
 */
export function longOutage(turn: Turn): Plan | null {
  const { system, options, given, random } = turn;
  const electionMs = system.tuning?.timing?.(options).electionTimeoutMs[0];
  if (electionMs === undefined || given.timeLimitMs !== undefined) {
    return null;
  }

  const atMs = random.integer(5, 10) * electionMs;
  const spec = random.pick(candidates(turn, [...mainKinds, 'partition', 'network', 'network']));
  // Lossy links drop requests while the leader stays, which takes more load and less time.
  const isLossy = spec.name === 'network' && Object.keys(spec.options).length === 0;
  const fault = isLossy ? withNemesisOptions(spec, { target: 'all', fault: 'loss', percent: 10 }) : spec;
  const forMs = (isLossy ? 10 : random.integer(15, 70)) * electionMs;
  return {
    ...densePlan(turn, []),
    nemeses: [withNemesisOptions(fault, { at: `${atMs}ms`, for: `${forMs}ms` })],
    timeLimitMs: atMs + forMs + 30 * electionMs,
    rate: Math.ceil((isLossy ? 3000 : 1000) / electionMs),
  };
}

/** A rollback is the only fault of its run, because together with another it may lose data. */
export function oldDirectory(turn: Turn): Plan | null {
  const { system, options, given, random } = turn;
  const electionMs = system.tuning?.timing?.(options).electionTimeoutMs[0];
  if (electionMs === undefined || given.timeLimitMs !== undefined) {
    return null;
  }
  const timing = { at: `${random.integer(5, 10) * electionMs}ms`, for: `${random.integer(4, 12) * electionMs}ms` };
  return { ...densePlan(turn, []), nemeses: [nemesisSpec('disk', { fault: 'rollback', ...timing })] };
}

function candidates(context: ScenarioContext, kinds: readonly string[]): readonly NemesisSpec[] {
  const allowed = allowedFaults(context).filter((spec) => isSchedulable(spec) && !isLimitedCrash(spec));
  return kinds.flatMap((kind) => allowed.filter(({ name }) => name === kind));
}

/**
 * Whether a spec lets only some nodes crash, as `kill:target=one` does. Dense faults overlap and
 * leave no time to catch up, so they would erase every copy of a system that lives in memory.
 */
function isLimitedCrash({ name, options: { target = 'all' } }: NemesisSpec): boolean {
  return (name === 'kill' || name === 'power') && target !== 'all';
}

function densePlan({ system, options, given, random }: Turn, faults: readonly NemesisSpec[]): Plan {
  const nemeses = faults.map((spec) => {
    const drawn = Object.keys(spec.options).length > 0 ? {} : random.pick(variants[spec.name]!);
    return withNemesisOptions(spec, { ...drawn, every: 'dense' });
  });

  const electionMs = system.tuning?.timing?.(options).electionTimeoutMs[0];
  if (electionMs === undefined) {
    // The system may be too slow to serve between the faults, so it gets a quiet end.
    const { timeLimitMs = 12_000 } = given;
    const until = `${Math.ceil(0.6 * timeLimitMs)}ms`;
    return { nemeses: nemeses.map((spec) => withNemesisOptions(spec, { until })), timeLimitMs, rate: 30 };
  }

  const latencyUs = (sharesOfTimeout: readonly number[]): Range => {
    const maxUs = Math.ceil(random.pick(sharesOfTimeout) * electionMs * 1000);
    return [Math.ceil(maxUs / 10), maxUs];
  };
  return {
    nemeses,
    timeLimitMs: 40 * electionMs,
    // It costs a tenth of a short run, and many of those restart nodes anyway.
    ...(random.integer(1, 4) > 1 && { finalRestart: 'none' }),
    rate: Math.ceil((random.pick([1, 2, 3]) * 1000) / electionMs),
    concurrency: { perNode: random.pick([2, 4]) },
    opTimeoutMs: [16 * electionMs, 16 * electionMs],
    // A node must be able to restart and catch up between two faults.
    latencyUs: { link: latencyUs([0.01, 0.05]), sync: latencyUs([0.03, 0.08]), read: [5, 50] },
  };
}
