// Runs checkers on a history and combines their results into one `Results`: the verdict, its
// summary, the findings and the statistics. One more checker always runs, `sanity`, so that a
// history in which nothing was tested is never valid.
//
// An `Overview` holds a history's faults and operation counts.

import { declarationOf, hasOnly } from '../history/fault-events.ts';
import type { Operation } from '../history/operation.ts';
import { type Checker, checkSafely } from './compose.ts';
import { groupFindings } from './findings.ts';
import { isPlainAction } from './health/actions.ts';
import { extractHardCases } from './health/hard-cases.ts';
import type { MachineLoad } from './health/machine.ts';
import { requireMinSuccessesInHistory } from './health/min-successes.ts';
import { findOutages, withPauses } from './health/outages.ts';
import { truncateMiddle } from './linearizability/values.ts';
import { buildOverview, Overview } from './overview.ts';
import { isProtocolRule, sortRootCausesFirst } from './protocol.ts';
import {
  type Anomaly,
  AnomalyCollector,
  asSentence,
  type CheckerResult,
  type FaultRecord,
  type Finding,
  formatList,
  mergeValidity,
  type Results,
} from './verdict.ts';

/**
 * Runs several checkers on a history, plus the `sanity` checker, which flags histories that test
 * nothing. A checker that throws yields `unknown`. `machine` describes the load on the host, which
 * may explain an unknown verdict.
 */
export function analyzeHistory(
  history: readonly Operation[],
  checkers: Readonly<Record<string, Checker>>,
  machine?: MachineLoad,
): Results {
  const results: Record<string, CheckerResult> = {};
  for (const [name, checker] of Object.entries(checkers)) {
    results[name] = checkSafely(() => checker(history));
  }
  return buildResults(results, buildOverview(history), machine);
}

/** A checker that reads the operations once, in order. */
export type StreamChecker = (history: Iterable<Operation>) => CheckerResult;

/**
 * Like `analyzeHistory`, but runs a single one-pass checker, so the history does not have to be
 * kept in memory.
 */
export function analyzeStream(history: Iterable<Operation>, name: string, checker: StreamChecker): Results {
  const overview = new Overview();
  const source = history[Symbol.iterator]();
  const next = (): IteratorResult<Operation> => {
    const step = source.next();
    if (!step.done) {
      overview.add(step.value);
    }
    return step;
  };

  // The iterator has no `return` method, so a loop that exits early does not close the source.
  const result = checkSafely(() => checker({ [Symbol.iterator]: () => ({ next }) }));
  // If the checker failed early, read the rest of the history anyway to collect its faults and
  // statistics.
  while (!next().done) {}
  return buildResults({ [name]: result }, overview);
}

function buildResults(
  checked: Readonly<Record<string, CheckerResult>>,
  overview: Overview,
  machine?: MachineLoad,
): Results {
  // Add to each fault the longest time for which no request was served during it.
  const faults = withPauses(overview.faults(), overview.requests);
  const hardCases = extractHardCases([...overview.nemesis.values()], faults);
  const baseResult = checkSafely(() => evaluateSanity(overview, faults, checked['progress']));
  // Require a minimum number of successful operations, unless the `progress` checker ran, which
  // enforces that minimum itself.
  const sanityResult = 'progress' in checked ? baseResult : requireMinSuccessesInHistory(baseResult, overview);
  const rawResults = { ...checked, sanity: sanityResult };
  const valid = mergeValidity(Object.values(rawResults).map((result) => result.valid));

  const annotatedResults = Object.fromEntries(
    Object.entries(rawResults).map(([name, result]) => [name, withRefusalNotes(result, overview)]),
  );
  const anomalies = sortRootCausesFirst(Object.values(annotatedResults).flatMap((result) => result.anomalies));
  const all = new AnomalyCollector();
  for (const result of Object.values(rawResults)) {
    all.addAll(result);
  }
  const findings = groupFindings(anomalies, all, faults, overview);

  // The summary quotes the first sentence of one anomaly, and then adds the note about a refused
  // operation itself. So it needs the anomalies without the notes that were appended above.
  const rawAnomalies = sortRootCausesFirst(Object.values(rawResults).flatMap((result) => result.anomalies));
  const summary =
    valid === false && findings.length > 0
      ? summarizeFindings(findings, rawAnomalies, overview)
      : summarizeReasons(rawResults, valid, overview, machine);

  return {
    valid,
    summary,
    checkers: annotatedResults,
    anomalies,
    findings,
    faults,
    hardCases: hardCases.length > 0 ? hardCases : undefined,
    outages: findOutages(overview.requests, faults),
    stats: {
      ...overview.stats(),
      machineTooBusyNs: machine?.stalledNs(),
    },
  };
}

/**
 * Appends the client's error to each anomaly that involves an operation reported as refused. The
 * checkers assume that a refused operation had no effect. If the client misclassified the error,
 * the anomaly may be a bug in the client rather than in the system under test.
 *
 * Also drops `marks`, the operations at which the report's timeline shows the anomalies, because
 * the findings already store them.
 */
function withRefusalNotes({ marks: _, ...result }: CheckerResult, overview: Overview): CheckerResult {
  const anomalies = result.anomalies.map((anomaly) => {
    const refusal = describeRefusal(anomaly, overview);
    return refusal === '' ? anomaly : { ...anomaly, sentence: `${anomaly.sentence} ${refusal}` };
  });
  return { ...result, anomalies };
}

const maxErrorLength = 160;

/**
 * Describes the first refused operation in an anomaly. Returns an empty string if there is none.
 */
function describeRefusal({ operations }: Anomaly, { refusals }: Overview): string {
  const refused = operations.find((index) => refusals.has(index));
  const refusal = refused === undefined ? undefined : refusals.get(refused);
  if (refusal === undefined) {
    return '';
  }

  const { name, node, error } = refusal;
  const by = node === undefined ? '' : ` by ${node}`;
  const code = error.code === error.message ? '' : ` (${error.code})`;
  const quoted = `"${truncateMiddle(error.message, maxErrorLength)}"${code}`;
  const retryHint = /ECONNREFUSED/.test(quoted) ? ' If it retries, an earlier attempt may have taken effect.' : '';
  return `${name} was refused${by} with ${quoted}, or the client wrongly reported a definite failure.${retryHint}`;
}

/**
 * Returns the reasons for a valid verdict, one sentence per checker. Client-facing guarantees are
 * listed before protocol rules.
 */
function validReasons({ protocol, ...others }: Readonly<Record<string, CheckerResult>>): readonly string[] {
  const inOrder = Object.values(others);
  if (protocol !== undefined) {
    inOrder.push(protocol);
  }
  return inOrder.map(({ reason }) => asSentence(reason));
}

function summarizeReasons(
  results: Readonly<Record<string, CheckerResult>>,
  valid: Results['valid'],
  overview: Overview,
  machine?: MachineLoad,
): string {
  if (valid === true) {
    return validReasons(results).join(' ');
  }
  const reasons = Object.entries(results).flatMap(([name, result]) =>
    result.valid === valid ? [name === 'sanity' ? result.reason : `${name}: ${result.reason}`] : [],
  );
  const explanation = asSentence(overview.emptyReason() ?? reasons.join('; '));
  const machineNote = machine?.describe() ?? '';
  return `${explanation} ${machineNote}`.trim();
}

/**
 * States the first finding and quotes one of its anomalies, and then names the other findings. It
 * prefers to quote a violated protocol rule, since that is the cause of what the clients saw.
 */
function summarizeFindings(findings: readonly Finding[], anomalies: readonly Anomaly[], overview: Overview): string {
  const [first, ...others] = findings as readonly [Finding, ...Finding[]];
  const examples = first.anomalies.flatMap((index) => anomalies[index] ?? []);
  const cause = examples.find(({ kind }) => isProtocolRule(kind));
  const example = cause ?? examples[0];

  const parts = [asSentence(first.title)];
  if (example !== undefined) {
    // Capitalize the violation's first word, unless it is a node's name, such as n1.
    const violation = cause?.sentence.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
    parts.push(violation ?? firstSentence(example.sentence), describeRefusal(example, overview));
  }
  if (others.length > 0) {
    const titles = others.map(({ title }) => title.replace(/^(The|A) /, (article) => article.toLowerCase()));
    parts.push(`Also: ${titles.join('; ')}.`);
  }
  return parts.filter((part) => part !== '').join(' ');
}

/**
 * Returns the first sentence of an anomaly's description, for use in the summary. The anomaly list
 * has the full description.
 */
function firstSentence(sentences: string): string {
  const spaceBetweenSentences = /(?<=\.) (?=[A-Z])/;
  return sentences.split(spaceBetweenSentences)[0]!;
}

/**
 * Guards against histories that test nothing. The verdict is `unknown` if no operation succeeded
 * before all faults were healed, or if no fault took effect. Otherwise, ineffective faults are
 * mentioned but do not change the verdict.
 */
export function checkRunSanity(history: readonly Operation[], faults: readonly FaultRecord[]): CheckerResult {
  return evaluateSanity(buildOverview(history), faults);
}

/**
 * Like `checkRunSanity`, but for a history that has already been read. If the `progress` checker
 * ran and did not pass, the reason does not claim that enough operations succeeded.
 */
function evaluateSanity(overview: Overview, faults: readonly FaultRecord[], progress?: CheckerResult): CheckerResult {
  const effective = faults.filter((fault) => fault.effective);
  const ineffective = faults
    .filter((fault) => !fault.effective && recordsEffect(fault, overview))
    .map((fault) => `${fault.nemesis} (${fault.description})`);
  const { succeeded, attempted } = overview;
  const stats = {
    succeeded,
    attempted,
    // The list also has "plain" actions: an operator's actions during which no fault was injected.
    faults: faults.filter((fault) => !isPlainAction(fault)).length,
    effectiveFaults: effective.filter((fault) => !isPlainAction(fault)).length,
    withoutEffect: ineffective,
  };
  const result = (valid: true | 'unknown', reason: string) => ({ valid, reason, anomalies: [], stats });

  if (!overview.hasSucceededBeforeHeal) {
    return result(
      'unknown',
      'no operation succeeded before the faults were healed (operations that a node serves locally do not count)',
    );
  }

  // Two kinds of faults need not take effect: delayed SQL writes (`delaying`) and errors from stubs
  // of outside services (`failing`). A swarm injects them without knowing whether the workload uses
  // SQL or a stub, so they cause only a warning if they have no effect.
  const needsEffect = faults.some((fault) => !hasOnly(fault, ({ kind }) => kind === 'delaying' || kind === 'failing'));
  if (ineffective.length > 0 && effective.length === 0 && needsEffect) {
    const isTruncated = faults.some(({ endTime }) => endTime === undefined);
    const problem = isTruncated ? 'the run ended before any fault was seen to take effect' : 'no fault took effect';
    return result('unknown', `${problem}: ${formatList(ineffective)}`);
  }

  const ineffectiveNote = ineffective.length === 0 ? '' : `; without effect: ${formatList(ineffective)}`;
  const count = `${succeeded} of ${attempted}${overview.describeAttempted()}${ineffectiveNote}`;
  if (progress !== undefined && progress.valid !== true) {
    return result(true, `some operations succeeded: ${count}`);
  }
  return result(true, `enough operations succeeded for a meaningful verdict: ${count}`);
}

/**
 * Whether the history says if this fault took effect. Histories from other tools do not: they only
 * record that a fault was injected.
 */
function recordsEffect({ operations }: FaultRecord, { nemesis }: Overview): boolean {
  const injection = nemesis.get(operations[0] ?? 0);
  return declarationOf(injection).fault !== undefined;
}

/**
 * Whether all checkers passed. `sanity` counts as passed as long as some operation succeeded, so
 * the result is true even for a run whose verdict is unknown only because no fault took effect.
 */
export function hasPassedChecks({ checkers }: Pick<Results, 'checkers'>): boolean {
  return Object.entries(checkers).every(
    ([name, check]) => check.valid === true || (name === 'sanity' && Number(check.stats?.['succeeded']) > 0),
  );
}
