// Runs checkers on a history and combines their results into one `Results`: the verdict, its
// summary, the findings and the statistics. One more checker always runs, `sanity`, so that a
// history in which nothing was tested is never valid.

import { shortenError } from '../base/error-text.ts';
import { abbreviate, asSentence, formatList } from '../base/format.ts';
import { declarationOf, hasOnly } from '../history/fault-events.ts';
import type { Operation } from '../history/operation.ts';
import { anomalyKind } from './anomaly-kinds.ts';
import { checkSafely } from './compose.ts';
import { groupFindings } from './findings.ts';
import { isPlainAction } from './health/actions.ts';
import { extractFaults } from './health/faults.ts';
import { extractHardCases } from './health/hard-cases.ts';
import type { MachineLoad } from './health/machine.ts';
import { requireMinSuccessesInHistory } from './health/min-successes.ts';
import { findOutages, withPauses } from './health/outages.ts';
import { loadPauses } from './health/timeline.ts';
import { buildOverview, type Overview, OverviewBuilder } from './overview.ts';
import { isProtocolRule, sortRootCausesFirst } from './protocol.ts';
import {
  type Anomaly,
  AnomalyCollector,
  type CheckerResult,
  type FaultRecord,
  type Finding,
  mergeValidity,
  type Results,
} from './verdict.ts';

/**
 * Runs several checkers on a history, plus the `sanity` checker, which flags histories that test
 * nothing. A checker that throws yields `unknown`. `machine` describes the load on the host, which
 * may explain an unknown verdict.
 */
export function analyzeHistory<Input extends Iterable<Operation>>(
  history: Input,
  checkers: Readonly<Record<string, (history: Input) => CheckerResult>>,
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
  const overview = new OverviewBuilder();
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
  return buildResults({ [name]: result }, overview.finish());
}

function buildResults(
  checked: Readonly<Record<string, CheckerResult>>,
  overview: Overview,
  machine?: MachineLoad,
): Results {
  const { calls } = overview;
  const events = [...overview.nemesis.values()];
  // Add to each fault the longest time for which no request was served during it.
  const pauses = loadPauses(events);
  const faults = withPauses(extractFaults(events), calls.requests, pauses);
  const hardCases = extractHardCases(events, faults);
  const baseResult = checkSafely(() => evaluateSanity(overview, faults, checked['progress']));
  // Require a minimum number of successful operations, unless the `progress` checker ran, which
  // enforces that minimum itself.
  const sanityResult = 'progress' in checked ? baseResult : requireMinSuccessesInHistory(baseResult, calls);
  const rawResults = { ...checked, sanity: sanityResult };
  const valid = mergeValidity(Object.values(rawResults).map((result) => result.valid));

  const annotatedResults = Object.fromEntries(
    Object.entries(rawResults).map(([name, result]) => [name, withNotes(result, overview)]),
  );
  const anomalies = sortRootCausesFirst(Object.values(annotatedResults).flatMap((result) => result.anomalies));
  const all = new AnomalyCollector();
  for (const result of Object.values(rawResults)) {
    all.addAll(result);
  }
  const findings = groupFindings(anomalies, all, faults, overview, checked['logs']?.anomalies);

  const summary =
    valid === false && findings.length > 0
      ? { summary: summarizeFindings(findings, anomalies) }
      : summarizeReasons(rawResults, valid, overview, machine);

  return {
    valid,
    ...summary,
    checkers: annotatedResults,
    anomalies,
    findings,
    faults,
    hardCases: hardCases.length > 0 ? hardCases : undefined,
    outages: findOutages(calls.requests, faults, pauses),
    stats: { ...calls.summarize(), machineTooBusyNs: machine?.stalledNs() },
  };
}

const restartAdvice = {
  'final-restart':
    "If the system need not survive a kill of all nodes, give it a `survives` without 'kill' and 'power'.",
  'final-power-cut':
    'All nodes lost their power, and with it the writes that they had not synced. ' +
    "If the system need not survive that, give it a `survives` without 'power'.",
};

/**
 * Completes the sentences with what no checker knows, such as that the final restart came first.
 *
 * Appends the client's error to each anomaly that involves an operation reported as refused. The
 * checkers assume that a refused operation had no effect. If the client misclassified the error,
 * the anomaly may be a bug in the client rather than in the system under test.
 *
 * Also drops `marks`, the operations at which the report's timeline shows the anomalies, because
 * the findings already store them.
 */
function withNotes({ marks: _, ...result }: CheckerResult, overview: Overview): CheckerResult {
  const anomalies = result.anomalies.map((anomaly) => {
    const { sentence, after } = anomaly;
    const parts = after === undefined ? [sentence] : ['After the final restart:', sentence, restartAdvice[after]];
    return { ...anomaly, sentence: [...parts, describeRefusal(anomaly, overview)].filter(Boolean).join(' ') };
  });
  return { ...result, anomalies };
}

/**
 * Describes the first refused operation in an anomaly. Returns an empty string if there is none.
 */
function describeRefusal({ kind, operations }: Anomaly, { refusals }: Overview): string {
  const refused = operations.find((index) => refusals.has(index));
  const refusal = refused === undefined ? undefined : refusals.get(refused);
  if (refusal === undefined) {
    return '';
  }

  const { node, error } = refusal;
  // The sentences about isolation name a transaction as Elle does.
  const name = anomalyKind(kind).family === 'isolation' ? `T${refused}` : `Operation #${refused}`;
  const by = node === undefined ? '' : ` by ${node}`;
  const code = error.code === error.message ? '' : ` (${error.code})`;
  const quoted = `"${shortenError(error.message)}"${code}`;
  const retryHint = /ECONNREFUSED/.test(`${error.code} ${error.message}`)
    ? ' If it retries, an earlier attempt may have taken effect.'
    : '';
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
): Pick<Results, 'summary' | 'quotedCheckers'> {
  if (valid === true) {
    return { summary: validReasons(results).join(' ') };
  }
  const emptyReason = describeEmptiness(overview);
  const quoted = emptyReason ? [] : Object.entries(results).filter(([, result]) => result.valid === valid);
  const reasons = quoted.map(([name, { reason }]) => (name === 'sanity' ? reason : `${name}: ${reason}`));
  return {
    summary: `${asSentence(emptyReason ?? reasons.join('; '))} ${machine?.describe() ?? ''}`.trim(),
    quotedCheckers: quoted.map(([name]) => name).filter((name) => name !== 'sanity'),
  };
}

/** Explains why a history cannot be checked. Returns null if a client's call has completed. */
function describeEmptiness({ calls, nemesis }: Overview): string | null {
  if (calls.completed > 0) {
    return null;
  }
  if (calls.operations > 0) {
    return 'the history contains only invocations and no completions';
  }
  return nemesis.size > 0 ? 'the history contains only nemesis operations' : 'the history is empty';
}

/**
 * States the first finding and quotes one of its anomalies, and then names the other findings. It
 * prefers to quote a violated protocol rule, since that is the cause of what the clients saw.
 */
function summarizeFindings(findings: readonly Finding[], anomalies: readonly Anomaly[]): string {
  const [first, ...others] = findings as readonly [Finding, ...Finding[]];
  const examples = first.anomalies.flatMap((index) => anomalies[index] ?? []);
  const cause = examples.find(({ kind }) => isProtocolRule(kind));
  const example = (cause ?? examples[0])?.sentence;
  const also = others.length > 0 && `Also: ${others.map(({ title }) => title).join('; ')}.`;
  return [asSentence(first.title), example, also].filter(Boolean).join(' ');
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
  const named = formatList(abbreviate(ineffective, 20, String));
  const { succeeded, attempted, hasSucceededBeforeHeal } = overview.calls.underLoad;
  const stats = {
    succeeded,
    attempted,
    // The list also has "plain" actions: an operator's actions during which no fault was injected.
    faults: faults.filter((fault) => !isPlainAction(fault)).length,
    effectiveFaults: effective.filter((fault) => !isPlainAction(fault)).length,
    withoutEffect: ineffective,
  };
  const result = (valid: true | 'unknown', reason: string) => ({ valid, reason, anomalies: [], stats });

  if (!hasSucceededBeforeHeal) {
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
    return result('unknown', `${problem}: ${named}`);
  }

  const ineffectiveNote = ineffective.length === 0 ? '' : `; without effect: ${named}`;
  const scope = attempted === overview.calls.operations ? '' : ' sent under load';
  const count = `${succeeded} of ${attempted}${scope}${ineffectiveNote}`;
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
