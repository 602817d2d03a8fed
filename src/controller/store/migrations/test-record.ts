// The migrations of `test.json`. See test/frozen/README.md for how to add one.
//
// Two releases wrote version 0. The runs of 88866a64e have the shape of version 1. Those of
// bb935655 have the option `script`, and faults on schedules that no longer exist. They get the
// options that come nearest, which serve to check the run and to repeat it.

import type { Migration } from '../../../base/stored-format.ts';
import { type Fields, isRecord, recordOf } from '../../../base/value-checks.ts';
import { assumedElectionMs, type SourceName, settleAfter } from '../../../nemesis/sources/source.ts';
import { fullEnding } from '../../shrunk-run.ts';
import { withFocusObject } from './events.ts';
import { mapRecords } from './records.ts';

export const testMigrations: readonly Migration[] = [
  fromUnversioned,
  // Version 2 adds the optional `group` of planned episodes and faults.
  (test) => test,
  // Version 3 adds sweeps, which replace the source `crash-points`.
  ({ options, shrunkFrom, ...test }) => ({
    ...test,
    options: withoutCrashPoints(options),
    ...(isRecord(shrunkFrom) && { shrunkFrom: { ...shrunkFrom, options: withoutCrashPoints(shrunkFrom['options']) } }),
  }),
  // In version 4, a run in Docker may have `shrunkFrom`.
  (test) => test,
];

const maxCrashPoints = 1000;

/** Plans the episodes that the source yielded: one fault each time that all nodes had written. */
function withoutCrashPoints(options: unknown): unknown {
  if (!isRecord(options) || options['source'] !== 'crash-points') {
    return options;
  }
  const wait = { for: 'writes', atEachNode: true };
  const episode = { electionMs: 100, steps: [{ wait, forMs: 10, kind: 'nemesis', nemesis: 0 }] };
  const length = Math.min(Number(options['episodes'] ?? maxCrashPoints), maxCrashPoints);
  return { plannedEpisodes: Array.from({ length }, () => episode), ...options, source: 'timed' };
}

function fromUnversioned(test: Fields): Fields {
  const { options, shrunkFrom } = test;
  if (!isRecord(options) || !('script' in options)) {
    return { ...test, historyFormat: 1 };
  }
  return {
    ...test,
    historyFormat: 0,
    options: withEpisodes(options),
    ...(isRecord(shrunkFrom) && {
      shrunkFrom: { ...shrunkFrom, options: withEpisodes(recordOf(shrunkFrom['options'])) },
    }),
  };
}

function withEpisodes(old: Fields): Fields {
  const { script, finishesCases, checkTimeoutMs: _, plannedEpisodes, ...kept } = old;
  const source = isRecord(script) ? 'timed' : sourceOf(old);
  const nemeses = mapRecords(old['nemeses'], (nemesis) => ({
    ...nemesis,
    options: withoutSchedule(recordOf(nemesis['options']), source),
  }));
  const allowsOvertime = finishesCases === true && !isRecord(script);

  // The release did not record which options the user gave, so its command gets them all.
  const hasOwnLength = allowsOvertime || old['episodes'] !== undefined;
  const { overridden } = recordOf(old['system']);
  const given = {
    options: [...givenOptions, ...(hasOwnLength ? [] : ['timeLimitMs'])].filter(
      (key) => key !== 'latencyUs' || old['latencyUs'] !== null,
    ),
    systemOptions: Array.isArray(overridden) ? overridden.filter((name) => name !== 'bug' || !old['bug']) : [],
    latencies: Object.keys(recordOf(old['latencyUs'])),
    nemeses,
  };
  return {
    ...kept,
    nemeses,
    source,
    scenario: source === 'in-turn' ? 'standard' : source,
    given,
    ...(allowsOvertime && { allowsOvertime }),
    ...(plannedEpisodes !== undefined && { plannedEpisodes: mapRecords(plannedEpisodes, withFocusObject) }),
    ...(isRecord(script) && fromScript(script, old['ending'])),
  };
}

const givenOptions = [
  'system',
  'workload',
  'nemeses',
  'systemOptions',
  'bug',
  'nodeCount',
  'concurrency',
  'readers',
  'opTimeoutMs',
  'recoveryTimeoutMs',
  'latencyUs',
  'rate',
  'keepGoing',
  'finalRestart',
  'kubernetes',
];

const scheduleOptions = ['every', 'for', 'at', 'times', 'from', 'until'];

/** `every=` also took a word such as `election` or `dense`, which made faults follow events. */
function followsEvents({ every }: Fields): boolean {
  return typeof every === 'string' && /^[a-z]/.test(every);
}

function sourceOf({ episodes, nemeses, backend, timeLimitMs, nodes, system }: Fields): SourceName {
  const all = Array.isArray(nemeses) ? nemeses.map((nemesis) => recordOf(recordOf(nemesis)['options'])) : [];
  if (episodes !== undefined) {
    return 'random';
  }
  if (all.length > 0 && all.every((options) => 'case' in options)) {
    return 'hard-cases';
  }
  if (backend === 'sim' && all.some(followsEvents)) {
    return 'overlap';
  }
  // Without a schedule, faults took turns if the run was long enough and had a replica to spare.
  const hasSpareReplica = recordOf(system)['kind'] === 'replicated' && Array.isArray(nodes) && nodes.length > 2;
  const hasSchedule = all.some((options) => scheduleOptions.some((name) => name in options));
  return hasSpareReplica && Number(timeLimitMs) >= 10_000 && !hasSchedule ? 'in-turn' : 'timed';
}

/** Keeps `every=`, `for=` and `at=` only for a timer, and `case=` only for hard cases. */
function withoutSchedule(options: Fields, source: SourceName): Fields {
  const dropped = [
    ...(source === 'timed' && !followsEvents(options) ? ['times', 'from', 'until'] : scheduleOptions),
    ...(source === 'hard-cases' ? [] : ['case']),
  ];
  return Object.fromEntries(Object.entries(options).filter(([name]) => !dropped.includes(name)));
}

/** A script was the list of a shrunk run's faults and operations. */
function fromScript({ faults, operations }: Fields, ending: unknown): Fields {
  return {
    plannedEpisodes: fromFaultPlan(faults),
    plannedOperations: mapRecords(operations, ({ rank: _, ...operation }) => operation),
    ending: ending ?? fullEnding,
  };
}

/** Turns a list of faults with their times into planned episodes. */
export function fromFaultPlan(faults: unknown): unknown {
  const steps = mapRecords(faults, ({ nemesis, target, startNs, stopNs }) => ({
    kind: 'fault',
    nemesis,
    target,
    atMs: Number(startNs) / 1e6,
    forMs: (Number(stopNs) - Number(startNs)) / 1e6,
  }));
  return Array.isArray(steps)
    ? [{ electionMs: assumedElectionMs, steps: [...steps, settleAfter({ for: 'end' })] }]
    : steps;
}
