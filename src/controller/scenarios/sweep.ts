// Plans the scenario `sweep` (nemesis/sweep/README.md), and those that are selections of it.

import { UsageError, unknownNameError } from '../../base/errors.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { assumedElectionMs } from '../../nemesis/sources/source.ts';
import { nemesisSpec } from '../../nemesis/spec.ts';
import { familyOf, routineCause } from '../../nemesis/sweep/causes.ts';
import { verbOf } from '../../nemesis/sweep/points.ts';
import { type Repertoire, repertoireOf, sweepStepsOf } from '../../nemesis/sweep/repertoire.ts';
import type { Selection } from '../../nemesis/sweep/selection.ts';
import { type StrikeName, strikes, strikesOf } from '../../nemesis/sweep/strikes.ts';
import { existingNodesOf } from '../../system/image.ts';
import { kindOf } from '../../system/kind.ts';
import { allowedActions, allowedFaults, allows, allowsThreadPauses, withNemesisOptions } from './allowed-faults.ts';
import {
  hasSpareReplica,
  need,
  needsReplicas,
  needsStatus,
  type Plan,
  type Scenario,
  type ScenarioContext,
  type ScenarioRun,
} from './scenario.ts';
import { repeatSchedule } from './schedules.ts';

const realTimeLimitMs = 270_000;
/** A run with a shorter time limit might end before its first strike, so no series includes it. */
export const minSweepMs = 90_000;
const simulatedEpisodes = 12;
/** A strike at a named point is repeated, because it need not fail each time. */
const episodesAtPoint = 3;
/** With `nth=each`, this many occurrences are struck. */
const occurrenceCount = 30;
/** The time limit for each episode. It can be generous, because the run ends after the last. */
const maxEpisodeMs = 120_000;

/** To see a node's steps in Docker, the harness wraps its program and intercepts system calls. */
function seesPoints(context: ScenarioContext): boolean {
  return !capabilitiesOf(context).runsProcesses || (!context.onKubernetes && existingNodesOf(context.system) === null);
}

function sweepNemeses(context: ScenarioContext): readonly NemesisSpec[] {
  return allowedFaults(context).filter((spec) => sweepStepsOf(spec, context.system).length > 0);
}

function repertoireIn(context: ScenarioContext, selection: Selection, nemeses = sweepNemeses(context)): Repertoire {
  const isRealTime = !capabilitiesOf(context).hasVirtualTime;
  const cluster = { hasSpareReplica: hasSpareReplica(context), isRealTime, electionMs: assumedElectionMs };
  return repertoireOf(context.system, nemeses, selection, cluster);
}

function canSweep(context: ScenarioContext, selection: Selection = {}): boolean {
  const { causes, strikes: names } = repertoireIn(context, selection);
  return kindOf(context.system) === 'replicated' && seesPoints(context) && causes.length > 1 && names.length > 0;
}

/** Without crashes, a sweep has too little to do for half of a night. */
function isInNights(context: ScenarioContext): boolean {
  return canSweep(context, { strikes: ['kill', 'power'] }) && hasTimeToSweep(context);
}

function hasTimeToSweep({ given: { timeLimitMs = minSweepMs } }: ScenarioContext): boolean {
  return timeLimitMs >= minSweepMs;
}

/** Throws a UsageError if the user's selection names something that this run cannot do. */
function requireSelectable(run: ScenarioRun, selection: Selection): void {
  const { causes = [], strikes: names = [], point } = selection;
  const { means, causes: possible } = repertoireIn(run, {});
  const all = possible.map(({ name }) => name);
  const known =
    point === undefined ? all.filter((name) => name !== routineCause).flatMap((name) => [familyOf(name), name]) : all;
  for (const name of causes.filter((each) => !known.includes(each))) {
    const hint = 'A cause needs faults that the system survives, and some need containers.';
    throw unknownNameError('bad-option', '--sweep cause', name, [...new Set(known)], hint);
  }
  for (const name of names.filter((each) => !strikesOf(means).includes(each))) {
    throw new UsageError('bad-option', `--sweep strike=${name} needs a fault that this run does not allow`, {
      remedy: "Add it to --nemesis or to the system's `survives`, without options that limit its target.",
    });
  }
  const due = repertoireIn(run, selection).strikes;
  // A crash of all nodes is about none of them, and the work of every other cause is about one.
  const crashesRoutine = names[0] === 'crash-all' && causes[0] === routineCause;
  const suits = (name: StrikeName) =>
    point ? crashesRoutine || strikes[name].suits({ ...point, cause: causes[0]! }) : due.includes(name);
  const refuse = (problem: string) =>
    new UsageError('bad-option', `--sweep ${problem}`, {
      remedy: 'docs/reference/faults.md says which points there are, and which strikes suit them.',
    });
  for (const name of names.filter((each) => !suits(each))) {
    throw refuse(`strike=${name} does not suit ${point?.event ?? 'any point of the selected causes in this run'}`);
  }
  if (due.length === 0) {
    throw refuse('selects causes whose points no fault of this run suits');
  }
  if (point !== undefined && verbOf(point.event) === 'send' && !means.isRealTime) {
    throw refuse('cannot wait for a message in a simulation');
  }
  if (point?.nth === 'each' && strikes[names[0]!].weakensChecks === 'most') {
    throw refuse(`strike=${names[0]} comes only once in a run, so give nth= a number`);
  }
  if (point?.on === 'others' && names[0] !== 'crash-all' && run.nodeCount < 2) {
    throw refuse('on=others needs a second node');
  }
}

function planSweep(run: ScenarioRun, selection: Selection, nemeses = sweepNemeses(run)): Plan {
  const isSimulated = capabilitiesOf(run).hasVirtualTime;
  const atPoint = selection.point && (selection.point.nth === 'each' ? occurrenceCount : episodesAtPoint);
  const episodes = atPoint ?? (isSimulated ? simulatedEpisodes : undefined);
  return {
    source: 'sweep',
    sweep: selection,
    nemeses,
    ...(episodes === undefined ? { timeLimitMs: realTimeLimitMs } : { episodes, timeLimitMs: episodes * maxEpisodeMs }),
    // Only the steps that need many writes use the full rate.
    ...(isSimulated ? { rate: 100, concurrency: { perNode: 3 } } : { rate: 400, concurrency: { count: 18 } }),
  };
}

export const sweepScenario: Scenario = {
  name: 'sweep',
  summary: 'one fault at each rare step of a server, such as a rename during a catch-up',
  needs: [
    need('a replicated system', ({ system }) => kindOf(system) === 'replicated'),
    need('simulated nodes, or containers that the run creates in Docker', seesPoints),
    need('kill or power without a target, or an action and a fault to strike with', (context) => canSweep(context)),
  ],
  weights: { real: (context) => Number(isInNights(context)) },
  hasShortFaults: true,
  plan: (run) => {
    const { sweep: selection = {} } = run.given;
    requireSelectable(run, selection);
    return planSweep(run, selection);
  },
};

export const actionsScenario: Scenario = {
  name: 'actions',
  summary: 'the part of the sweep that strikes the steps of actions',
  needs: [need('a system with `actions`, and the nemesis action', (context) => allowedActions(context).length > 0)],
  weights: { virtual: 2, real: (context) => Number(!isInNights(context)) },
  plan: (run) => {
    const selection = { causes: ['action'] };
    const specs = allowedActions(run);
    if (
      canSweep(run, selection) &&
      run.missing.length === 0 &&
      specs.every(({ options }) => Object.keys(options).length === 0)
    ) {
      return planSweep(run, selection);
    }
    // The nemesis itself honours its options, and does without breakpoints where there are none.
    const load = capabilitiesOf(run).hasVirtualTime ? { timeLimitMs: 20_000 } : { timeLimitMs: 90_000, rate: 500 };
    return {
      source: 'timed',
      nemeses: specs.map((spec) => withNemesisOptions(spec, repeatSchedule(run, 0.5, 0.1))),
      ...load,
    };
  },
};

/** The smallest allowed cluster is the least able to mask a loss. */
export const crashPointsScenario: Scenario = {
  name: 'crash-points',
  summary: '30 power cuts of all nodes: before the 1st disk call after a write, the 2nd…',
  needs: [
    need('the nemesis power or kill without options', (context) => allows(context, 'power') || allows(context, 'kill')),
  ],
  weights: { real: ({ system, nodeCount }) => Number((system.minNodes ?? nodeCount) < nodeCount) },
  plan: (run) => {
    const { minNodes } = run.system;
    const mayShrink =
      minNodes !== undefined && run.given.nodeCount === undefined && existingNodesOf(run.system) === null;
    const point = { on: 'others', when: 'before', event: '*', nth: 'each' } as const;
    const nemesis = { name: allows(run, 'power') ? 'power' : 'kill', options: {} };
    const plan = planSweep(run, { causes: [routineCause], strikes: ['crash-all'], point }, [nemesis]);
    return { ...plan, rate: 100, ...(mayShrink && { nodeCount: minNodes }) };
  },
};

const threadPauses: Selection = { causes: ['election', 'transfer'], strikes: ['hold', 'depose'] };

export const threadPausesScenario: Scenario = {
  name: 'thread-pauses',
  summary: 'the part of the sweep that holds single threads while the leadership moves',
  needs: [
    needsReplicas,
    needsStatus,
    need(
      'containers that the run creates in Docker',
      (context) => capabilitiesOf(context).runsProcesses && seesPoints(context),
    ),
    need('the nemesis pause', allowsThreadPauses),
  ],
  weights: { real: (context) => Number(!isInNights(context) && hasTimeToSweep(context)) },
  plan: (run) => {
    // With no fault that moves the leadership, there is only the routine, so the nemesis does it.
    const pause = nemesisSpec('pause', { method: 'thread', target: 'one', ...repeatSchedule(run, 5, 4) });
    return canSweep(run, threadPauses)
      ? planSweep(run, threadPauses)
      : { source: 'timed', nemeses: [pause], timeLimitMs: minSweepMs };
  },
};
