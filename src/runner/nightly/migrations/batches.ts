// Turns a line of bb935655's `batches.jsonl` into one record for each run.
//
// A batch was one run in containers, or up to 200 simulated runs with consecutive seeds. It listed
// the runs that failed or had a report, and only counted the others. Those get the batch's other
// seeds, lowest first, and equal parts of its time. So all totals are exact, but not which of the
// counted runs had which workload, faults or rare states.

import * as v from 'valibot';
import { shellQuote } from '../../../base/escape.ts';
import { argsOf, parseOptions } from '../../../base/options.ts';
import { seededRandom } from '../../../base/random.ts';
import type { Fields } from '../../../base/value-checks.ts';
import { runOptions } from '../../../controller/spec/run-options.ts';
import { type NoVerdict, noVerdictCodes } from '../../many/record.ts';
import { situationKey, situationKinds } from '../../many/situations.ts';
import type { TestCase } from '../../many/test-case.ts';
import { exitStatus } from '../../status.ts';
import { migrateVariant } from './manifest.ts';
import { migrateCommand } from './options.ts';

/** The file that had the batches, in the folder of a nightly run. */
export const batchesFile = 'batches.jsonl';

/** The fields of a migrated and validated manifest that number the runs. */
interface Plan {
  readonly seed: number;
  readonly runsPerTest: number | null;
  readonly tests: readonly TestCase[];
}

const string = v.string();
const strings = v.array(string);
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

/** It checks only the fields that are read here. The schema of records checks the others. */
const batchSchema = v.object({
  test: string,
  index: count,
  startedAt: v.pipe(string, v.transform(Date.parse), v.number()),
  seconds: v.pipe(v.number(), v.minValue(-(2 ** 32)), v.maxValue(2 ** 32)),
  variant: v.optional(v.object({ workload: string, scenario: v.nullable(string) })),
  valid: count,
  invalid: count,
  runs: v.array(
    v.looseObject({
      workload: string,
      seed: count,
      valid: v.union([v.boolean(), v.literal('unknown')]),
      summary: string,
      command: string,
      signatures: v.array(v.unknown()),
      faults: strings,
    }),
  ),
  inconclusive: v.array(v.object({ code: string, sentence: string, remedy: v.nullable(string), runs: count })),
  warnings: v.optional(strings, []),
  ineffectiveFaults: v.optional(strings, []),
  situations: v.optional(v.array(v.object({ kind: v.picklist(situationKinds), name: string, runs: count })), []),
  passed: v.optional(v.array(v.object({ workload: string, faults: strings, runs: count })), []),
  recoveryMs: v.array(v.number()),
  duringFaults: v.unknown(),
  wasInterrupted: v.boolean(),
});

type Batch = v.InferOutput<typeof batchSchema>;

/** What a batch says about one run. Only a listed run has a seed. */
interface Run extends Pick<Batch['runs'][number], 'workload' | 'valid' | 'summary' | 'faults'> {
  readonly seed?: number;
  readonly command?: string;
  readonly noVerdict?: NoVerdict;
}

const batchSize = 200;
const firstBatchSize = 20;

/** With these codes, the tested code may have ended the run, so that its test had no verdict. */
const abortCodes = ['simulation-failed', 'did-not-yield', 'too-slow', 'out-of-memory', 'exited', 'killed'];
const undecidedCodes = [...Object.values(noVerdictCodes), ...abortCodes];

/**
 * Returns the records of a batch, as 88866a64e stored them and not yet validated. A repeated line
 * of the batch yields the same indexes. A line that is no batch of `plan`, or whose counts
 * contradict its runs, is returned as the only record, for the schema to refuse.
 */
export function recordsOfBatch(line: unknown, plan: Plan): readonly unknown[] {
  const { success, output: batch } = v.safeParse(batchSchema, line);
  const test = success ? plan.tests.find(({ name }) => name === batch.test) : undefined;
  if (!success || test === undefined) {
    return [line];
  }
  const indexes = indexesOf(batch, test, plan);
  if (!isConsistent(batch, indexes.length)) {
    return [line];
  }

  const seedAt = (index: number): number => seedOf(test, index, plan);
  const runs = [...uncheckedRuns(batch, test), ...checkedRuns(batch, test)];
  const listed = runs.map(({ seed }) => indexes.find((index) => seedAt(index) === seed));
  const free = indexes.filter((index) => !listed.includes(index));
  const firstChecked = runs.findIndex(({ valid }) => valid !== 'unknown');
  const seconds = batch.seconds / runs.length;
  return runs.map(({ faults, ...run }, position) => {
    const own = listed[position];
    const index = own !== undefined && listed.indexOf(own) === position ? own : free.shift()!;
    const seed = run.seed ?? seedAt(index);
    return {
      scenario: migrateVariant(batch.variant ?? {})['scenario'] ?? '',
      signatures: [],
      anomalies: [],
      milestones: [],
      outcomes: { ok: 0, fail: 0, info: 0 },
      errors: [],
      folder: null,
      ...run,
      test: test.name,
      index,
      seed,
      command: run.command ? migrateCommand(run.command) : commandOf(run, test, seed),
      startedAt: new Date(batch.startedAt + position * seconds * 1000).toISOString(),
      seconds,
      warnings: position === 0 ? batch.warnings.map((sentence) => ({ sentence })) : [],
      ...(run.valid === 'unknown'
        ? { reached: [], missed: [], effects: {} }
        : coverageOf(batch, { ...run, faults }, position - firstChecked)),
      ...(test.backend === 'docker' && { duringFaults: batch.duringFaults }),
      ...(batch.recoveryMs.length > 0 && { recoveryMs: batch.recoveryMs[0] }),
    };
  });
}

/** Returns the positions in their test of the runs that a batch was to execute. */
function indexesOf({ index }: Batch, test: TestCase, { runsPerTest }: Plan): readonly number[] {
  const total = test.seed === undefined ? (test.seedCount ?? test.furtherSeeds ?? runsPerTest ?? Infinity) : 1;
  const runsBefore = (batch: number): number => {
    if (test.backend === 'docker' || batch === 0) {
      return batch;
    }
    return total === Infinity
      ? firstBatchSize + (batch - 1) * batchSize
      : Math.floor((batch * total) / Math.ceil(total / batchSize));
  };
  const first = runsBefore(index);
  return Array.from({ length: Math.min(total, runsBefore(index + 1)) - first }, (_, offset) => first + offset);
}

function seedOf(test: TestCase, index: number, plan: Plan): number {
  const baseSeed = test.seed ?? test.firstSeed ?? seededRandom(plan.seed).fork(test.name).integer(0, 0x7fffffff);
  const seeds = test.queue?.[index % test.queue.length]?.seeds;
  return seeds ? seeds.first + seeds.step * (Math.floor(baseSeed / seeds.step) + index) : (baseSeed + index) % 2 ** 32;
}

function isConsistent({ valid, invalid, runs, inconclusive, passed }: Batch, size: number): boolean {
  const listed = (verdict: Run['valid']): number => runs.filter((run) => run.valid === verdict).length;
  const total = (groups: readonly { runs: number }[]): number => groups.reduce((sum, group) => sum + group.runs, 0);
  const unknown = total(inconclusive);
  const isListed = listed(false) === invalid && listed(true) <= valid && listed('unknown') <= unknown;
  return isListed && total(passed) <= valid && Math.max(1, valid + invalid + unknown) <= size;
}

function uncheckedRuns(batch: Batch, test: TestCase): readonly Run[] {
  const reasons = batch.inconclusive.flatMap(({ runs, ...reason }) => {
    const status = undecidedCodes.includes(reason.code) ? exitStatus.unknown : exitStatus.failure;
    return Array.from({ length: runs }, () => ({ ...reason, status }));
  });
  const listed = batch.runs
    .filter(({ valid }) => valid === 'unknown')
    .map((run) => {
      // A swarm's reason repeats the summary of its run. A single run has only one reason.
      const position = reasons.findIndex(({ sentence }) => sentence === run.summary);
      return { ...run, noVerdict: reasons.splice(Math.max(0, position), 1)[0]! };
    });
  // All that remained of a run that was out of time is a warning.
  if (batch.wasInterrupted && listed.length + reasons.length + batch.valid + batch.invalid === 0) {
    const code = noVerdictCodes.interrupted;
    reasons.push(
      ...batch.warnings.slice(0, 1).map((sentence) => ({ code, sentence, remedy: null, status: exitStatus.unknown })),
    );
  }
  const counted = reasons.map(
    (noVerdict): Run => ({ ...countedRun(batch, test), valid: 'unknown', summary: noVerdict.sentence, noVerdict }),
  );
  return [...listed, ...counted];
}

function checkedRuns(batch: Batch, test: TestCase): readonly Run[] {
  const listed = batch.runs.filter(({ valid }) => valid !== 'unknown');
  const passed = batch.passed.flatMap(({ runs, ...facts }) => Array.from({ length: runs }, () => facts));
  // Only a single run was both valid and listed.
  const length = batch.valid + batch.invalid - listed.length;
  return [...listed, ...Array.from({ length }, (_, index) => ({ ...countedRun(batch, test), ...passed[index] }))];
}

/** The workload '' means that it is unknown. */
function countedRun({ variant }: Batch, test: TestCase): Run {
  return { workload: variant?.workload ?? test.workload ?? '', valid: true, summary: '', faults: [] };
}

/** A situation that `n` runs reached goes to the first `n`. `position` counts the checked runs. */
function coverageOf({ situations, ineffectiveFaults }: Batch, { workload, faults }: Run, position: number): Fields {
  const reached = [
    situationKey({ kind: 'workload', name: workload }),
    ...faults.map((name) => situationKey({ kind: 'fault', name })),
    ...situations
      .filter(({ kind, runs }) => kind !== 'workload' && kind !== 'fault' && position < runs)
      .map(situationKey),
  ];
  return {
    reached: reached.sort(),
    missed: situations.filter(({ runs }) => runs === 0).map(situationKey),
    effects: Object.fromEntries(ineffectiveFaults.map((fault) => [fault, false])),
  };
}

/** A failed start had no command, but becomes a failure that later nights must repeat. */
function commandOf({ workload, noVerdict }: Omit<Run, 'faults'>, test: TestCase, seed: number): string {
  if (noVerdict?.code !== noVerdictCodes.failedStart && noVerdict?.code !== noVerdictCodes.interrupted) {
    return '';
  }
  const values = parseOptions(runOptions, { workload: workload || undefined, ...test.options, seed });
  return `raft-chaos run ${argsOf(runOptions, values).map(shellQuote).join(' ')}`;
}
