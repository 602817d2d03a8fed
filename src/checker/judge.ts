import type { Operation } from '../history/operation.ts';
import { type Checker, guarded } from './compose.ts';
import { withEnoughInHistory } from './health/amount.ts';
import type { MachineLoad } from './health/machine.ts';
import { cutInTheMiddle } from './linearizability/values.ts';
import { Overview, overviewOf } from './overview.ts';
import { causesFirst } from './protocol.ts';
import {
  type Anomaly,
  asSentence,
  type CheckerResult,
  counted,
  enumeration,
  type FaultRecord,
  mergeValidity,
  type Results,
} from './verdict.ts';

/**
 * Runs several checkers on a history, plus the `guards` checker, which flags histories that test nothing. A checker that throws yields `unknown`.
 * `machine` describes the load on the host, which may explain an unknown verdict.
 */
export function judge(
  history: readonly Operation[],
  checkers: Readonly<Record<string, Checker>>,
  machine?: MachineLoad,
): Results {
  const results: Record<string, CheckerResult> = {};
  for (const [name, checker] of Object.entries(checkers)) results[name] = guarded(() => checker(history));
  return together(results, overviewOf(history), machine);
}

/** A checker that reads the operations once, in order. */
export type OnePassChecker = (history: Iterable<Operation>) => CheckerResult;

/** Like `judge`, but runs a single one-pass checker, so the history does not have to be kept in memory. */
export function judgeInOnePass(history: Iterable<Operation>, name: string, checker: OnePassChecker): Results {
  const passing = new Passing(history);
  const result = guarded(() => checker(passing));
  // If the checker failed early, read the rest of the history anyway to collect its faults and statistics.
  passing.finish();
  return together({ [name]: result }, passing.overview);
}

/**
 * Passes a history's operations through to a checker one at a time. Along the way, it collects the faults and statistics that the final results need.
 */
class Passing implements Iterable<Operation> {
  readonly overview = new Overview();
  readonly #source: Iterator<Operation>;

  constructor(history: Iterable<Operation>) {
    this.#source = history[Symbol.iterator]();
  }

  /** Returns an iterator over the remaining operations, so iteration can resume after a loop exits early. */
  [Symbol.iterator](): Iterator<Operation> {
    return { next: () => this.#next() };
  }

  finish(): void {
    while (!this.#next().done);
  }

  #next(): IteratorResult<Operation> {
    const step = this.#source.next();
    if (!step.done) this.overview.take(step.value);
    return step;
  }
}

function together(
  checked: Readonly<Record<string, CheckerResult>>,
  overview: Overview,
  machine?: MachineLoad,
): Results {
  const faults = overview.faults();
  const basic = guarded(() => judgeGuards(overview, faults));
  // A run's `progress` checker applies these limits itself, because it knows the requested load.
  const guards = 'progress' in checked ? basic : withEnoughInHistory(basic, overview);
  const plain = { ...checked, guards };
  const valid = mergeValidity(Object.values(plain).map((result) => result.valid));
  const results = Object.fromEntries(
    Object.entries(plain).map(([name, result]) => [name, withRefusals(result, overview)]),
  );
  return {
    valid,
    summary: summaryOf(plain, valid, overview, machine),
    checkers: results,
    anomalies: causesFirst(Object.values(results).flatMap((result) => result.anomalies)),
    faults,
    stats: {
      ...overview.stats(),
      ...(machine === undefined ? {} : { machineTooBusyNs: machine.lostNs() }),
    },
  };
}

/**
 * Appends the client's error to each anomaly that involves an operation reported as refused. The checkers assume that a refused operation had no
 * effect. If the client misclassified the error, the anomaly may be a bug in the client rather than in the system under test.
 */
function withRefusals(result: CheckerResult, overview: Overview): CheckerResult {
  const anomalies = result.anomalies.map((anomaly) => {
    const refusal = refusalInWords(anomaly, overview);
    return refusal === '' ? anomaly : { ...anomaly, sentence: `${anomaly.sentence} ${refusal}` };
  });
  return { ...result, anomalies };
}

const longestError = 160;

/** Describes the first refused operation in an anomaly. Returns an empty string if there is none. */
function refusalInWords({ operations }: Anomaly, { refusals }: Overview): string {
  const refused = operations.find((index) => refusals.has(index));
  const refusal = refused === undefined ? undefined : refusals.get(refused);
  if (refusal === undefined) return '';
  const { name, node, error } = refusal;
  const by = node === undefined ? '' : ` by ${node}`;
  const code = error.code === error.message ? '' : ` (${error.code})`;
  const quoted = `"${cutInTheMiddle(error.message, longestError)}"${code}`;
  const retry = /ECONNREFUSED/.test(quoted) ? ' If it retries, an earlier attempt may have taken effect.' : '';
  return `${name} was refused${by} with ${quoted}, or the client is wrong to call that a refusal.${retry}`;
}

/** Returns the reasons for a valid verdict, one sentence per checker. Client-facing guarantees are listed before protocol rules. */
export function established({ protocol, ...others }: Readonly<Record<string, CheckerResult>>): readonly string[] {
  const inOrder = [...Object.values(others), ...(protocol === undefined ? [] : [protocol])];
  return inOrder.map(({ reason }) => asSentence(reason));
}

function summaryOf(
  results: Readonly<Record<string, CheckerResult>>,
  valid: Results['valid'],
  overview: Overview,
  machine?: MachineLoad,
): string {
  const deciding = Object.entries(results).filter(([, result]) => result.valid === valid);
  switch (valid) {
    case true:
      return established(results).join(' ');
    case 'unknown': {
      const nothing = overview.nothingToJudge();
      const reasons = nothing === null ? deciding.map(([name, { reason }]) => `${name}: ${reason}`) : [nothing];
      return [asSentence(reasons.join('; ')), machine?.inWords() ?? ''].join(' ').trim();
    }
    case false: {
      const counts = countsOf(deciding.map(([, result]) => result));
      const loss = lossInWords(counts.get('lost') ?? 0, acknowledgedWritesOf(results), overview);
      const total = loss !== '' && counts.size === 1 ? '' : `${anomaliesInWords(counts)}.`;
      // A protocol violation is listed first, because it may have caused all the other anomalies.
      const cause = results['protocol']?.anomalies[0]?.sentence;
      const anomalies = deciding.flatMap(([, result]) => result.anomalies);
      const first = (loss === '' ? undefined : anomalies.find(({ kind }) => kind === 'lost')) ?? anomalies[0];
      const example = first === undefined ? [] : [beginning(first.sentence), refusalInWords(first, overview)];
      return (cause === undefined ? [loss, total, ...example] : [cause, loss, total])
        .filter((part) => part !== '')
        .join(' ');
    }
  }
}

/** Returns the first sentence of an anomaly's description, for use in the summary. The anomaly list has the full description. */
function beginning(sentences: string): string {
  return sentences.split(/(?<=\.) (?=[A-Z])/)[0] ?? '';
}

/** Returns the number of acknowledged transactional writes. */
function acknowledgedWritesOf(results: Readonly<Record<string, CheckerResult>>): number {
  return Object.values(results).reduce((sum, { stats }) => sum + Number(stats?.['acknowledgedWrites'] ?? 0), 0);
}

/** Returns a sentence stating what percentage of acknowledged writes were lost, or an empty string if none were. */
function lossInWords(lost: number, ofTransactions: number, overview: Overview): string {
  const acknowledged = ofTransactions + overview.acknowledged;
  if (lost === 0 || lost > acknowledged) return '';
  const [what, of] = ofTransactions > 0 ? ['transactions', ' writes'] : ['writes', ''];
  const percent = (100 * lost) / acknowledged;
  const share = percent < 1 ? 'Less than 1 %' : `${Math.min(99, Math.round(percent))} %`;
  const subject = lost === acknowledged ? `All acknowledged ${what}` : `${share} of the acknowledged ${what}`;
  return `${subject} were lost (${lost} of ${acknowledged}${of}).`;
}

/** Counts anomalies by kind, including those that a checker only counted and did not describe individually. */
function countsOf(results: readonly CheckerResult[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const count = (kind: string, more: number): void => void counts.set(kind, (counts.get(kind) ?? 0) + more);
  for (const { anomalies, unlisted = {} } of results) {
    for (const { kind } of anomalies) count(kind, 1);
    for (const [kind, more] of Object.entries(unlisted)) count(kind, more);
  }
  return counts;
}

/** Formats anomaly counts, such as `3 anomalies (2 lost, 1 reordered)`. */
function anomaliesInWords(counts: ReadonlyMap<string, number>): string {
  const total = [...counts.values()].reduce((sum, more) => sum + more, 0);
  const kinds = [...counts].map(([kind, number]) => `${number} ${kind}`).join(', ');
  return `${counted(total, 'anomaly', 'anomalies')} (${kinds})`;
}

/**
 * Guards against histories that test nothing. The verdict is `unknown` if no operation succeeded before all faults were healed, or if no fault took
 * effect. Otherwise, ineffective faults are mentioned but do not change the verdict.
 */
export function checkGuards(history: readonly Operation[], faults: readonly FaultRecord[]): CheckerResult {
  return judgeGuards(overviewOf(history), faults);
}

/** Like `checkGuards`, but for a history that has already been read. */
function judgeGuards(overview: Overview, faults: readonly FaultRecord[]): CheckerResult {
  const effective = faults.filter((fault) => fault.effective);
  const withoutEffect = faults
    .filter((fault) => !fault.effective && isDescribed(fault, overview))
    .map((fault) => `${fault.nemesis} (${fault.description})`);
  const { succeeded, attempted } = overview;
  const stats = { succeeded, attempted, faults: faults.length, effectiveFaults: effective.length, withoutEffect };
  const result = (valid: true | 'unknown', reason: string) => ({ valid, reason, anomalies: [], stats });
  if (!overview.hasSucceededInTime) {
    return result('unknown', 'no operation succeeded that takes more than one node before the faults were undone');
  }
  if (withoutEffect.length > 0 && effective.length === 0) {
    const isCutOff = faults.some(({ endTime }) => endTime === undefined);
    const what = isCutOff ? 'the run ended before any fault was seen to take effect' : 'no fault took effect';
    return result('unknown', `${what}: ${enumeration(withoutEffect)}`);
  }
  const idle = withoutEffect.length === 0 ? '' : `; without effect: ${enumeration(withoutEffect)}`;
  return result(true, `${succeeded} of ${attempted} operations succeeded${idle}`);
}

/** Whether the history says if this fault took effect. Histories from other tools do not: they only record that a fault was injected. */
function isDescribed({ operations }: FaultRecord, { nemesis }: Overview): boolean {
  const value = nemesis.get(operations[0] ?? 0)?.value;
  return typeof value === 'object' && value !== null && 'fault' in value;
}
