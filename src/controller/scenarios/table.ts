// The built-in scenarios. `--scenario` names one, and consecutive seeds take them in turn, by their
// weights (choice.ts). A system may add its own (system-scenarios.ts). Add none for a missed bug:
// widen the grammar of random episodes, or a check.
//
// A weight is a share of the runs, not of the CPU time. After changing one, run `npm run mutants`.

import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { casesOf } from '../../nemesis/hard-cases/cases.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { getNemesisKind, traitsOf } from '../../nemesis/spec.ts';
import type { SystemKind } from '../../system/kind.ts';
import { commonRules, rulesOf } from '../kinds.ts';
import { allowedDamage, allowedFaults, allows, mayUse, withNemesisOptions, withOneUpgrade } from './allowed-faults.ts';
import { mixed } from './mixed.ts';
import { longOutageScenario, overlapScenario } from './overlap.ts';
import { mayResize, otherNodeCount } from './random.ts';
import { hasStatus, need, needsReplicas, type Scenario, type ScenarioContext } from './scenario.ts';
import { repeatSchedule } from './schedules.ts';
import { actionsScenario, crashPointsScenario, sweepScenario, threadPausesScenario } from './sweep.ts';
import { catchUp, catchUpPeriodS, crashes, fullSpeed, partitions, pauses } from './timed.ts';

/** Every nemesis and hard case gets its turn even after this time, unless the user sets a limit. */
const minStandardMs = 20_000;

export const standard: Scenario = {
  name: 'standard',
  summary: "each kind of fault in turn; Raft's hard cases if 3 or more replicas seem to elect a leader",
  weights: { real: 1 },
  keepsDefaults: true,
  plan: (run) => {
    const { controlsHardware } = capabilitiesOf(run);
    const allowed = withOneUpgrade(allowedFaults(run), run);
    // Unless they are asked for, omit thread pauses, which conflict with other faults.
    const isDefault = (spec: NemesisSpec) =>
      (!traitsOf(spec).holdsThread || allowed.every((other) => traitsOf(other).holdsThread)) &&
      (controlsHardware || !getNemesisKind(spec.name).needsSimulator);
    const faults = run.given.nemeses === undefined ? allowed.filter(isDefault) : allowed;
    const first = commonRules.firstOptionalOutage(run);
    const nemeses = [...first.nemeses, ...commonRules.withDependencyFaults(faults, run)];
    return {
      ...first,
      source: 'in-turn',
      nemeses,
      ...(nemeses.length > 0 && { timeLimitMs: minStandardMs, allowsOvertime: true }),
    };
  },
};

export const timed: Scenario = {
  name: 'timed',
  summary: 'each nemesis on a timer with jitter, as every=, for= and at= say, for 30 s',
  keepsDefaults: true,
  plan: (run) => ({ source: 'timed', nemeses: allowedFaults(run) }),
};

export const hardCasesScenario: Scenario = {
  name: 'hard-cases',
  summary: "only Raft's hard cases, for at least 20 s; case= selects some",
  needs: [
    needsReplicas,
    need('partition, pause or kill, without options but case=', (context) => caseNemeses(context).length > 0),
  ],
  weights: {
    virtual: (context) => (hasStatus(context) ? 6 : 10),
    // Real runs are few, and this adds to `standard` only if its cluster may have another size.
    real: (context) => Number(hasStatus(context) && mayResize(context)),
  },
  plan: (run) => {
    const plan = {
      source: 'hard-cases',
      nemeses: caseNemeses(run),
      timeLimitMs: minStandardMs,
      allowsOvertime: true,
    } as const;
    // A low rate saves CPU time. Many clients ensure that some are free while others are blocked.
    return capabilitiesOf(run).hasVirtualTime
      ? { ...plan, rate: 25, concurrency: { perNode: 6 } }
      : {
          ...plan,
          rate: 200,
          concurrency: { count: 20 },
          ...(mayResize(run) && run.random.integer(1, 2) === 1 && { nodeCount: otherNodeCount(run) }),
        };
  },
};

const afterRandom: readonly Scenario[] = [
  longOutageScenario,
  actionsScenario,
  {
    name: 'mixed',
    summary: 'a random subset of the faults, each on a random timer',
    weights: { virtual: 3 },
    plan: mixed,
  },
  {
    name: 'damaged-files',
    summary: 'damage to the files of a minority, and no other fault',
    needs: [
      need(
        'a fault such as disk:files=PATTERN in `survives` or --nemesis',
        (context) => allowedDamage(context).length > 0,
      ),
    ],
    weights: { virtual: 4, real: 1 },
    plan: (run) => ({
      source: 'timed',
      nemeses: [withNemesisOptions(run.random.pick(allowedDamage(run)), repeatSchedule(run, 2, 0.5))],
    }),
  },
  {
    name: 'catch-up',
    summary: 'for 60 s, each node in turn is cut off for 9 s while the others restart',
    needs: [
      needsReplicas,
      mayUse('partition'),
      need(
        `a --time-limit of at least ${catchUpPeriodS}`,
        ({ given }) => (given.timeLimitMs ?? Infinity) >= catchUpPeriodS * 1000,
      ),
    ],
    weights: { real: 1 },
    plan: catchUp,
  },
  crashPointsScenario,
  threadPausesScenario,
  hardCasesScenario,
  sweepScenario,
];

const beforeRandom: readonly Scenario[] = [
  standard,
  timed,
  {
    name: 'full-speed',
    summary: '60 s of many busy clients and short-lived keys, without faults of the nodes',
    needs: [need('no --nemesis, or none', ({ given }) => !given.nemeses?.length)],
    weights: { real: 1 },
    plan: fullSpeed,
  },
  {
    name: 'pauses',
    summary: 'for 60 s, the leader pauses for 6 s in about every 8',
    needs: [mayUse('pause')],
    weights: { real: 1 },
    plan: pauses,
  },
  {
    name: 'crashes',
    summary: 'all nodes crash 4 times, spread over 40 s or --time-limit; then they idle',
    needs: [need('the nemesis power or kill without options', mayCrashAll)],
    weights: { real: 1 },
    plan: crashes,
  },
  {
    name: 'partitions',
    summary: 'for 60 s, partitions of every shape for 6 s in about every 9',
    needs: [mayUse('partition')],
    weights: { real: 1 },
    plan: partitions,
  },
  overlapScenario,
  ...commonRules.scenarios,
];

/** The rows go from general to specialized. */
export function builtInScenarios(kind: SystemKind): readonly Scenario[] {
  const summary = 'random episodes, in each of which a node leaves and returns under more faults';
  return [...beforeRandom, { name: 'random', summary, ...rulesOf(kind).randomScenario }, ...afterRandom];
}

/** Returns `name: summary`, or only the name for a scenario that a system has defined. */
export function describeScenario(name: string): string {
  const summary = builtInScenarios('replicated').find((scenario) => scenario.name === name)?.summary;
  return summary === undefined ? name : `${name}: ${summary}`;
}

function caseNemeses(context: ScenarioContext): readonly NemesisSpec[] {
  return allowedFaults(context).filter((spec) => casesOf(spec).length > 0);
}

function mayCrashAll(context: ScenarioContext): boolean {
  return allows(context, 'power') || allows(context, 'kill');
}
