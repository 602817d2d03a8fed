// Adds up the records of many runs as they come in, and keeps only a few of them. So the memory
// that a summary needs depends on how many kinds of outcomes there are, and not on the runs.

import { present } from '../../base/assert.ts';
import { describeError, mergeErrors } from '../../checker/health/failed-requests.ts';
import { emptyMemory, mergeMemories } from '../../nemesis/sweep/memory.ts';
import type { Milestone } from './milestones.ts';
import type { RunRecord, SuccessTally } from './record.ts';
import { noVerdictCodes, wasInterrupted } from './record.ts';
import { faultsOf } from './situations.ts';
import type { Proof, TestResult } from './summary.ts';
import type { TestCase } from './test-case.ts';
import { UnknownStreak } from './unknown-streak.ts';

/**
 * Runs of one test with the same workload, scenario, verdict and signatures. The fields of a record
 * are those of the best example.
 */
export interface RunGroup extends RunRecord {
  readonly count: number;
  /** A few of the runs, the best first, and all that were shrunk. */
  readonly examples: readonly RunRecord[];
  /** The kinds of faults that took effect in all of the runs. */
  readonly commonFaults: readonly string[];
}

/** How many runs had a warning, and its words in the one with the lowest seed. */
interface WarningCount {
  readonly sentence: string;
  readonly seed: number;
  readonly runs: number;
}

interface StoredRun extends Pick<RunRecord, 'index' | 'seed' | 'valid'> {
  readonly folder: string;
  readonly ids: readonly string[];
}

/** The ids of a run's failures, and of those that they probably caused. */
export function idsOf({ signatures }: RunRecord): string[] {
  return signatures.flatMap(({ id, subsumed = [] }) => [id, ...subsumed.map((each) => each.id)]);
}

const maxExamples = 3;
/** Messages with random parts never repeat, so only this many errors and warnings are listed. */
const maxMessages = 1000;
const otherWarnings = 'runs had further warnings, which their records list';

/** Sorts the best example first: one with a known cause, or else one whose folder was kept. */
export function byUsefulness(a: RunRecord, b: RunRecord): number {
  const rank = ({ cause, folder }: RunRecord): number => [cause, folder, true].findIndex(Boolean);
  return rank(a) - rank(b) || a.index - b.index;
}

export function groupOf(run: RunRecord): RunGroup {
  return { ...run, count: 1, examples: [run], commonFaults: faultsOf(run) };
}

/** Changes a group and its examples alike. */
export function mapGroup(group: RunGroup, change: (run: RunRecord) => RunRecord): RunGroup {
  const examples = group.examples.map(change);
  return { ...examples[0]!, count: group.count, examples, commonFaults: group.commonFaults };
}

/** The runs of all tests. Each run must be added once. */
export class Tally {
  readonly #tests: ReadonlyMap<string, TestTally>;
  /** When the last run ended, on the `Date.now()` clock. */
  endMs = 0;

  constructor(tests: readonly TestCase[], records: Iterable<RunRecord> = []) {
    this.#tests = new Map(tests.map((test) => [test.name, new TestTally(test)]));
    for (const record of records) {
      this.add(record);
    }
  }

  of(test: string): TestTally {
    return present(this.#tests.get(test), 'the run belongs to an unknown test');
  }

  /** The groups of all tests. */
  groups(): readonly RunGroup[] {
    return [...this.#tests.values()].flatMap((test) => test.groups());
  }

  add(record: RunRecord): void {
    this.of(record.test).add(record);
    this.#noteEnd(record);
  }

  /** Replaces the record of a run that was added before, and has been shrunk since. */
  addShrunk(record: RunRecord): void {
    this.of(record.test).addExample(record);
    this.#noteEnd(record);
  }

  /** Says that the next records come from another machine. */
  endShard(): void {
    for (const test of this.#tests.values()) {
      test.streak.endShard();
    }
  }

  #noteEnd({ startedAt, seconds }: RunRecord): void {
    this.endMs = Math.max(this.endMs, Date.parse(startedAt) + seconds * 1000);
  }
}

/** The runs of one test. Only `interrupted` has those that the user or the deadline has stopped. */
export class TestTally {
  readonly test: TestCase;
  readonly interrupted: RunRecord[] = [];
  readonly streak: UnknownStreak;
  readonly outcomes = { ok: 0, fail: 0, info: 0 };
  readonly reports: StoredRun[] = [];
  /** The scenarios that had a turn, even if the machine lacked their faults and another one ran. */
  readonly playedScenarios = new Set<string | undefined>();
  /** The situations that any run reached or missed. */
  readonly attempted = new Set<string>();
  /** The faults that took effect in any run. `network (cache)` also counts as `network`. */
  readonly effectiveFaults = new Set<string>();
  /** For each warning's topic, or else its sentence. */
  readonly warnings = new Map<string, WarningCount>();
  /** For each fault that runs have tried, the warning to give if it never takes effect. */
  readonly triedFaults = new Map<string, WarningCount>();
  swept = emptyMemory;

  // The rest of the public fields count only runs with a verdict.
  readonly reached = new Map<string, number>();
  readonly milestones = new Map<Milestone, number>();
  readonly recoveryMs: number[] = [];
  readonly duringFaults = new Map<string, SuccessTally>();
  readonly unlistedFaults = new Set<string>();
  /** What all of their reports list as not tested. Null before the first. */
  notTested: readonly string[] | null = null;

  readonly #groups = new Map<string, { count: number; examples: RunRecord[]; commonFaults: readonly string[] }>();
  /** The number of valid runs for each workload, and each comma-separated list of faults. */
  readonly #passed = new Map<string, Map<string, number>>();
  #errors = new Map<string, TestResult['errors'][number]>();

  constructor(test: TestCase) {
    this.test = test;
    this.streak = new UnknownStreak(test);
  }

  add(run: RunRecord): void {
    if (wasInterrupted(run)) {
      this.interrupted.push(run);
      return;
    }
    const { index, seed, valid, folder, outcomes } = run;
    const faults = faultsOf(run);
    this.#addToGroup(run, faults);
    this.streak.add(run);
    this.outcomes.ok += outcomes.ok;
    this.outcomes.fail += outcomes.fail;
    this.outcomes.info += outcomes.info;
    if (folder !== null) {
      this.reports.push({ index, seed, valid, folder, ids: idsOf(run) });
    }
    const { queue = [] } = this.test;
    this.playedScenarios.add(run.scenario).add(queue[index % queue.length]?.scenario);
    addAll(this.attempted, run.reached);
    addAll(this.attempted, run.missed);
    addAll(this.effectiveFaults, faults);
    if (run.swept !== undefined) {
      this.swept = mergeMemories(this.swept, run.swept);
    }
    this.#addWarnings(run);
    this.#addErrors(run);
    if (valid !== 'unknown') {
      this.#addChecked(run);
    }
    if (valid === true) {
      increment(
        this.#passed.getOrInsertComputed(run.workload, () => new Map()),
        faults.join(),
      );
    }
  }

  /** Offers a run that is already counted as an example of its group. */
  addExample(run: RunRecord): void {
    const group = present(this.#groups.get(groupKeyOf(run)), 'the run was not counted');
    group.examples = bestExamples([...group.examples.filter(({ index }) => index !== run.index), run]);
  }

  /** The groups of the runs that were not interrupted, by the position of their best example. */
  groups(): readonly RunGroup[] {
    return [...this.#groups.values()]
      .map((group) => ({ ...group.examples[0]!, ...group }))
      .sort((a, b) => a.index - b.index);
  }

  /**
   * Counts the valid runs that had this workload and at least these faults. The workload '' means
   * that it is unknown, and matches any.
   */
  countPassed({ workload, faults }: Pick<Proof, 'workload' | 'faults'>): number {
    return [...this.#passed]
      .flatMap(([name, counts]) => (name === workload || workload === '' ? [...counts] : []))
      .filter(([list]) => faults.every((fault) => `,${list},`.includes(`,${fault},`)))
      .reduce((sum, [, count]) => sum + count, 0);
  }

  /** The errors of all runs, the most frequent first. */
  errors(): TestResult['errors'] {
    return mergeErrors([...this.#errors.values()]).slice(0, maxMessages);
  }

  #addToGroup(run: RunRecord, faults: readonly string[]): void {
    const create = () => ({ count: 0, examples: [], commonFaults: faults });
    const group = this.#groups.getOrInsertComputed(groupKeyOf(run), create);
    group.count++;
    group.commonFaults = group.commonFaults.filter((fault) => faults.includes(fault));
    const worst = group.examples[maxExamples - 1];
    if (worst === undefined || run.shrunk !== undefined || byUsefulness(run, worst) < 0) {
      group.examples = bestExamples([...group.examples, run]);
    }
  }

  #addChecked(run: RunRecord): void {
    for (const key of run.reached) {
      increment(this.reached, key);
    }
    for (const milestone of new Set(run.milestones)) {
      increment(this.milestones, milestone);
    }
    if (run.recoveryMs !== undefined) {
      this.recoveryMs.push(run.recoveryMs);
    }
    addSuccesses(this.duringFaults, run.duringFaults ?? {});
    addAll(this.unlistedFaults, run.unlistedFaults ?? []);
    const { notTested = [] } = run;
    this.notTested = (this.notTested ?? notTested).filter((gap) => notTested.includes(gap));
  }

  #addWarnings({ seed, warnings, effects }: RunRecord): void {
    const own = new Map<string, string>();
    for (const { sentence, topic = sentence } of warnings) {
      const hasRoom = this.warnings.size < maxMessages || this.warnings.has(topic);
      own.set(hasRoom ? topic : otherWarnings, hasRoom ? sentence : otherWarnings);
    }
    for (const [topic, sentence] of own) {
      countWarning(this.warnings, topic, sentence, seed);
    }
    for (const [fault, tookEffect] of Object.entries(effects)) {
      if (tookEffect) {
        this.effectiveFaults.add(fault);
      } else {
        countWarning(this.triedFaults, fault, `no ${fault} fault took effect`, seed);
      }
    }
  }

  #addErrors({ errors, seed }: RunRecord): void {
    for (const error of errors) {
      const key = describeError(error);
      const [known, own] = [this.#errors.get(key), { ...error, seed }];
      const [merged] = known === undefined ? [own] : mergeErrors(seed < known.seed ? [own, known] : [known, own]);
      this.#errors.set(key, merged!);
    }
    if (this.#errors.size > 10 * maxMessages) {
      this.#errors = new Map(this.errors().map((error) => [describeError(error), error]));
    }
  }
}

/** Adds, for each kind of fault, how many operations began during it and how many succeeded. */
export function addSuccesses(sums: Map<string, SuccessTally>, added: Readonly<Record<string, SuccessTally>>): void {
  for (const [kind, { ok, all }] of Object.entries(added)) {
    const previous = sums.get(kind) ?? { ok: 0, all: 0 };
    sums.set(kind, { ok: previous.ok + ok, all: previous.all + all });
  }
}

function groupKeyOf({ workload, scenario, valid, noVerdict, signatures, loggedErrors, effects }: RunRecord): string {
  const ids = signatures.map(({ id, subsumed }) => [id, subsumed?.map((each) => each.id)]);
  // Whether a run without an effective fault is excused depends on the faults that it tried.
  const tried = noVerdict?.code === noVerdictCodes.noEffect && Object.keys(effects).sort();
  const logged = loggedErrors?.map(({ id }) => id);
  return JSON.stringify([workload, scenario, valid, noVerdict?.code, noVerdict?.status, ids, logged, tried]);
}

function bestExamples(runs: RunRecord[]): RunRecord[] {
  return runs.sort(byUsefulness).filter(({ shrunk }, rank) => rank < maxExamples || shrunk !== undefined);
}

/** The lowest seed is the example, so that it does not depend on the order in which runs end. */
function countWarning(counts: Map<string, WarningCount>, key: string, sentence: string, seed: number): void {
  const known = counts.get(key);
  const example = known === undefined || seed < known.seed ? { sentence, seed } : known;
  counts.set(key, { sentence: example.sentence, seed: example.seed, runs: (known?.runs ?? 0) + 1 });
}

function increment<Key>(counts: Map<Key, number>, key: Key): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

function addAll(set: Set<string>, values: readonly string[]): void {
  for (const value of values) {
    set.add(value);
  }
}
