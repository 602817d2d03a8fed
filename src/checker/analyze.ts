import { recordOf } from '../base/value-checks.ts';
import type { Operation } from '../history/operation.ts';
import { type Checker, checkSafely } from './compose.ts';
import type { MachineLoad } from './health/machine.ts';
import { requireMinSuccessesInHistory } from './health/min-successes.ts';
import { truncateMiddle } from './linearizability/values.ts';
import { buildOverview, Overview } from './overview.ts';
import { sortRootCausesFirst } from './protocol.ts';
import {
  type Anomaly,
  AnomalyCollector,
  asSentence,
  type CheckerResult,
  type FaultRecord,
  formatList,
  mergeValidity,
  pluralize,
  type Results,
} from './verdict.ts';

/**
 * Runs several checkers on a history, plus the `guards` checker, which flags histories that test nothing. A checker that throws yields `unknown`.
 * `machine` describes the load on the host, which may explain an unknown verdict.
 */
export function analyzeHistory(
  history: readonly Operation[],
  checkers: Readonly<Record<string, Checker>>,
  machine?: MachineLoad,
): Results {
  const results: Record<string, CheckerResult> = {};
  for (const [name, checker] of Object.entries(checkers)) results[name] = checkSafely(() => checker(history));
  return buildResults(results, buildOverview(history), machine);
}

/** A checker that reads the operations once, in order. */
export type StreamChecker = (history: Iterable<Operation>) => CheckerResult;

/** Like `analyzeHistory`, but runs a single one-pass checker, so the history does not have to be kept in memory. */
export function analyzeStream(history: Iterable<Operation>, name: string, checker: StreamChecker): Results {
  const overview = new Overview();
  const source = history[Symbol.iterator]();
  const next = (): IteratorResult<Operation> => {
    const step = source.next();
    if (!step.done) overview.add(step.value);
    return step;
  };
  // The iterator has no `return` method, so a loop that exits early does not close the source.
  const result = checkSafely(() => checker({ [Symbol.iterator]: () => ({ next }) }));
  // If the checker failed early, read the rest of the history anyway to collect its faults and statistics.
  while (!next().done);
  return buildResults({ [name]: result }, overview);
}

function buildResults(
  checked: Readonly<Record<string, CheckerResult>>,
  overview: Overview,
  machine?: MachineLoad,
): Results {
  const faults = overview.faults();
  const baseResult = checkSafely(() => evaluateSanity(overview, faults));
  // Require a minimum number of successful operations, unless the `progress` checker ran, which enforces that minimum itself.
  const sanityResult = 'progress' in checked ? baseResult : requireMinSuccessesInHistory(baseResult, overview);
  const allResults = { ...checked, guards: sanityResult };
  const valid = mergeValidity(Object.values(allResults).map((result) => result.valid));
  const results = Object.fromEntries(
    Object.entries(allResults).map(([name, result]) => [name, withRefusals(result, overview)]),
  );
  return {
    valid,
    summary: summarize(allResults, valid, overview, machine),
    checkers: results,
    anomalies: sortRootCausesFirst(Object.values(results).flatMap((result) => result.anomalies)),
    faults,
    stats: {
      ...overview.stats(),
      ...(machine === undefined ? {} : { machineTooBusyNs: machine.stalledNs() }),
    },
  };
}

/**
 * Appends the client's error to each anomaly that involves an operation reported as refused. The checkers assume that a refused operation had no
 * effect. If the client misclassified the error, the anomaly may be a bug in the client rather than in the system under test.
 */
function withRefusals(result: CheckerResult, overview: Overview): CheckerResult {
  const anomalies = result.anomalies.map((anomaly) => {
    const refusal = describeRefusal(anomaly, overview);
    return refusal === '' ? anomaly : { ...anomaly, sentence: `${anomaly.sentence} ${refusal}` };
  });
  return { ...result, anomalies };
}

const maxErrorLength = 160;

/** Describes the first refused operation in an anomaly. Returns an empty string if there is none. */
function describeRefusal({ operations }: Anomaly, { refusals }: Overview): string {
  const refused = operations.find((index) => refusals.has(index));
  const refusal = refused === undefined ? undefined : refusals.get(refused);
  if (refusal === undefined) return '';
  const { name, node, error } = refusal;
  const by = node === undefined ? '' : ` by ${node}`;
  const code = error.code === error.message ? '' : ` (${error.code})`;
  const quoted = `"${truncateMiddle(error.message, maxErrorLength)}"${code}`;
  const retryHint = /ECONNREFUSED/.test(quoted) ? ' If it retries, an earlier attempt may have taken effect.' : '';
  return `${name} was refused${by} with ${quoted}, or the client wrongly reported a definite failure.${retryHint}`;
}

/** Returns the reasons for a valid verdict, one sentence per checker. Client-facing guarantees are listed before protocol rules. */
export function validReasons({ protocol, ...others }: Readonly<Record<string, CheckerResult>>): readonly string[] {
  const inOrder = [...Object.values(others), ...(protocol === undefined ? [] : [protocol])];
  return inOrder.map(({ reason }) => asSentence(reason));
}

function summarize(
  results: Readonly<Record<string, CheckerResult>>,
  valid: Results['valid'],
  overview: Overview,
  machine?: MachineLoad,
): string {
  const decidingResults = Object.entries(results).filter(([, result]) => result.valid === valid);
  switch (valid) {
    case true:
      return validReasons(results).join(' ');
    case 'unknown': {
      const emptyReason = overview.emptyReason();
      const reasons =
        emptyReason === null ? decidingResults.map(([name, { reason }]) => `${name}: ${reason}`) : [emptyReason];
      return [asSentence(reasons.join('; ')), machine?.describe() ?? ''].join(' ').trim();
    }
    case false: {
      const counts = new AnomalyCollector();
      for (const [, result] of decidingResults) counts.addAll(result);
      const loss = describeLoss(counts.count('lost'), countAcknowledgedWrites(results), overview);
      const byKind = `${pluralize(counts.total, 'anomaly', 'anomalies')} (${counts.formatCounts()}).`;
      const total = loss !== '' && counts.kinds.length === 1 ? '' : byKind;
      // A protocol violation is listed first, because it may have caused all the other anomalies.
      const cause = results['protocol']?.anomalies[0]?.sentence;
      const anomalies = decidingResults.flatMap(([, result]) => result.anomalies);
      const first = (loss === '' ? undefined : anomalies.find(({ kind }) => kind === 'lost')) ?? anomalies[0];
      const example = first === undefined ? [] : [firstSentence(first.sentence), describeRefusal(first, overview)];
      return (cause === undefined ? [loss, total, ...example] : [cause, loss, total])
        .filter((part) => part !== '')
        .join(' ');
    }
  }
}

/** Returns the first sentence of an anomaly's description, for use in the summary. The anomaly list has the full description. */
function firstSentence(sentences: string): string {
  return sentences.split(/(?<=\.) (?=[A-Z])/)[0] ?? '';
}

/** Returns the number of acknowledged transactional writes. */
function countAcknowledgedWrites(results: Readonly<Record<string, CheckerResult>>): number {
  return Object.values(results).reduce((sum, { stats }) => sum + Number(stats?.['acknowledgedWrites'] ?? 0), 0);
}

/** Returns a sentence stating what percentage of acknowledged writes were lost, or an empty string if none were. */
function describeLoss(lost: number, txnWrites: number, overview: Overview): string {
  const acknowledged = txnWrites + overview.acknowledged;
  if (lost === 0 || lost > acknowledged) return '';
  const [noun, unit] = txnWrites > 0 ? ['transactions', ' writes'] : ['writes', ''];
  const percent = (100 * lost) / acknowledged;
  const percentage = percent < 1 ? 'Less than 1 %' : `${Math.min(99, Math.round(percent))} %`;
  const subject = lost === acknowledged ? `All acknowledged ${noun}` : `${percentage} of the acknowledged ${noun}`;
  return `${subject} were lost (${lost} of ${acknowledged}${unit}).`;
}

/**
 * Guards against histories that test nothing. The verdict is `unknown` if no operation succeeded before all faults were healed, or if no fault took
 * effect. Otherwise, ineffective faults are mentioned but do not change the verdict.
 */
export function checkRunSanity(history: readonly Operation[], faults: readonly FaultRecord[]): CheckerResult {
  return evaluateSanity(buildOverview(history), faults);
}

/** Like `checkRunSanity`, but for a history that has already been read. */
function evaluateSanity(overview: Overview, faults: readonly FaultRecord[]): CheckerResult {
  const effective = faults.filter((fault) => fault.effective);
  const ineffective = faults
    .filter((fault) => !fault.effective && recordsEffect(fault, overview))
    .map((fault) => `${fault.nemesis} (${fault.description})`);
  const { succeeded, attempted } = overview;
  const stats = {
    succeeded,
    attempted,
    faults: faults.length,
    effectiveFaults: effective.length,
    withoutEffect: ineffective,
  };
  const result = (valid: true | 'unknown', reason: string) => ({ valid, reason, anomalies: [], stats });
  if (!overview.hasSucceededBeforeHeal) {
    return result('unknown', 'no operation succeeded before the faults were healed, except reads of deliveries');
  }
  if (ineffective.length > 0 && effective.length === 0) {
    const isTruncated = faults.some(({ endTime }) => endTime === undefined);
    const problem = isTruncated ? 'the run ended before any fault was seen to take effect' : 'no fault took effect';
    return result('unknown', `${problem}: ${formatList(ineffective)}`);
  }
  const ineffectiveNote = ineffective.length === 0 ? '' : `; without effect: ${formatList(ineffective)}`;
  return result(true, `${succeeded} of ${attempted} operations succeeded${ineffectiveNote}`);
}

/** Whether the history says if this fault took effect. Histories from other tools do not: they only record that a fault was injected. */
function recordsEffect({ operations }: FaultRecord, { nemesis }: Overview): boolean {
  return 'fault' in recordOf(nemesis.get(operations[0] ?? 0)?.value);
}
