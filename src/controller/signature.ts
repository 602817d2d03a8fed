// A signature identifies a failure across runs: a replay, a smaller run, or one with another seed.
// A run can have several. Here are example ids, each with what gets such a signature:
//
//   invariant: one-vote                  the first safety rule of Raft that was violated
//   loss after a power cut in set        each wrong result that precedes any such violation
//   crash: TypeError at db.load          each distinct crash, and each unexplained error
//   logged-error: KeyError at db.load    each distinct programming error that a node has survived
//   hang: POST /orders                   the first request that never ended
//   liveness: load: timeout              a lack of progress that no violation or crash explains
//
// Signatures need no traces, because the runs of a swarm have none.
// `checker/anomaly-kinds.ts` gives each kind of anomaly its category and its family.

import { parse } from 'node:path';
import { shortenError } from '../base/error-text.ts';
import { asSentence } from '../base/format.ts';
import { distinctBy } from '../base/multimap.ts';
import {
  anomalyKind,
  type Category,
  categoryOf,
  type Severity,
  severities,
  severityOf,
} from '../checker/anomaly-kinds.ts';
import { concurrencyNs } from '../checker/findings.ts';
import { crashMessage, firstExternalKill } from '../checker/health/crashes.ts';
import { toAnomaly } from '../checker/health/gaps.ts';
import { waitsOf } from '../checker/health/liveness.ts';
import { describeLoggedError, loggedErrorKind, toAnomaly as toLogAnomaly } from '../checker/health/log-patterns.ts';
import { mask, withoutData } from '../checker/mask.ts';
import { isProtocolRule } from '../checker/protocol.ts';
import { type Anomaly, lastOutputLine, type Results } from '../checker/verdict.ts';
import { eventsOf, isEvent, lastEvent } from '../history/events.ts';
import { type History, nemesisOperations } from '../history/history.ts';
import { workloads } from '../workload/workloads.ts';
import type { RunSpec } from './spec/run-spec.ts';

/** The identity of a failure, with a description of its occurrence in one run. */
export interface Signature {
  /** Runs with the same failure have the same id. It contains no time, value or line number. */
  readonly id: string;
  readonly severity: Severity;
  /** The workload, if it is part of the id. */
  readonly workload: string | null;
  /** The id without the workload. */
  readonly symptom: string;
  /** A headline with this run's numbers, such as `3 of 95 acknowledged writes were lost`. */
  readonly title: string;
  /** One example from this run. */
  readonly sentence: string;
  /** The line of code that failed, such as `src/db.ts:12`, if it is known. */
  readonly source: string | null;
  /**
   * The safety failures that this failure probably caused. They are normally hidden behind it, and
   * are reported only if the user has accepted this failure as known.
   */
  readonly subsumed?: readonly Signature[];
}

/** A signature with the anomaly that shows it best. */
interface Failure {
  readonly signature: Signature;
  readonly anomaly: Anomaly;
}

type SignedSpec = Pick<RunSpec, 'workload'>;

/**
 * Returns the signatures of a run, the most severe first. Only an invalid run has any, and one
 * whose cluster elected no first leader: a nightly run may know that it has done so before.
 */
export function signaturesOf(spec: SignedSpec, results: Results, history: History): Signature[] {
  const failures = results.valid === 'unknown' ? startupFailures(history) : failuresOf(spec, results, history);
  return failures.map(({ signature }) => signature);
}

function startupFailures(history: History): Failure[] {
  return waitsOf('startup', history)
    .filter(({ value }) => value.excuse === undefined && firstExternalKill(history) === undefined)
    .flatMap((wait) => wait.value.gaps.map((gap) => toAnomaly(gap, wait, history)))
    .map((stall) => toFailure(stall, 'stall', stallSymptom(stall), anomalyKind(stall.kind).title(1, stall.kind)));
}

/** Returns the signatures of a run together with their anomalies. */
export function failuresOf(spec: SignedSpec, results: Results, history: History): Failure[] {
  if (results.valid !== false) {
    return [];
  }
  const run = { results, history, workload: clientOf(spec) };
  const found = [...safetyFailures(run), ...crashFailures(run), ...livenessFailures(run)];
  return distinct([...found, ...bareVerdicts(run, found)]).sort((a, b) => bySeverity(a.signature, b.signature));
}

/**
 * Returns a signature for each programming error that a node has logged and survived. A run of any
 * verdict may have some. With `failOnLoggedErrors`, they are among its `signaturesOf` instead.
 */
export function loggedErrorsOf(results: Results, history: History): Signature[] {
  const matches = lastEvent(history, 'node-logs')?.value.loggedErrors ?? [];
  const lines = matches.map((match) => ({ ...toLogAnomaly(match), sentence: describeLoggedError(match) }));
  return unreported(lines, { results, history }).map((line) => logFailure(line).signature);
}

/** Returns the signatures of the crashes that kept a run from starting. */
export function crashSignaturesOf(crashes: readonly Anomaly[]): Signature[] {
  return distinct(crashes.map(crashFailure)).map(({ signature }) => signature);
}

function distinct(all: readonly Failure[]): Failure[] {
  return [...Map.groupBy(all, ({ signature }) => signature.id).values()].map((alike) => ({
    signature: mergeAlike(alike.map(({ signature }) => signature)),
    anomaly: alike[0]!.anomaly,
  }));
}

/** Returns the first of some signatures with one id, which takes over what the others subsume. */
export function mergeAlike(alike: readonly Signature[]): Signature {
  const subsumed = alike.flatMap((signature) => signature.subsumed ?? []);
  return withSubsumed(alike[0]!, subsumed);
}

interface CheckedHistory {
  readonly results: Results;
  readonly history: History;
}

interface InvalidRun extends CheckedHistory {
  readonly workload: string;
}

/**
 * Returns the workload name for signatures. Workloads that share a client find the same bugs, so
 * they use that client's name.
 */
function clientOf({ workload: { name, module } }: SignedSpec): string {
  return workloads.find((builtIn) => module === null && builtIn.name === name)?.client ?? name;
}

function familyOrKind({ kind }: Pick<Anomaly, 'kind'>): string {
  return anomalyKind(kind).family ?? kind;
}

/** Returns the anomalies of some categories, in the order in which they were proven. */
function anomaliesIn(run: CheckedHistory, ...wanted: readonly Category[]): Anomaly[] {
  return run.results.anomalies
    .filter((anomaly) => wanted.includes(categoryOf(anomaly.kind, run.results.checkers['logs']?.anomalies)))
    .sort((a, b) => provenNs(a, run) - provenNs(b, run) || (a.operations[0] ?? 0) - (b.operations[0] ?? 0));
}

/** Returns the time at which an anomaly was proven: that of the last operation that it cites. */
function provenNs({ kind, operations }: Anomaly, { history }: CheckedHistory): number {
  // Use the end of the history if the anomaly cites no operation, or if it is a loss that cites
  // only the write. An example is a queue's message that was never dequeued.
  const isProvenAtEnd = operations.length < (kind === 'lost' ? 2 : 1);
  const last = history.at(isProvenAtEnd ? -1 : operations.reduce((a, b) => Math.max(a, b)));
  // In containers, violations are found in the traces and added to the history later. So
  // use the time of the violating step, which is in the event's value, and not the event's own
  // time.
  const [violation] = eventsOf(last === undefined ? [] : [last], 'broken-rule');
  return violation?.value.timeNs ?? last?.time ?? 0;
}

function toFailure(
  anomaly: Anomaly,
  category: Category,
  symptom: string,
  title: string,
  workload: string | null = null,
): Failure {
  const id = workload === null ? symptom : `${symptom} in ${workload}`;
  const severity = severityOf(anomaly.kind, category);
  const source = category === 'crash' || category === 'error' ? detailOf(anomaly, 'source') : null;
  return { signature: { id, severity, workload, symptom, title, sentence: anomaly.sentence, source }, anomaly };
}

function ruleFailure(anomaly: Anomaly, { results, workload }: InvalidRun): Failure {
  const { category, title, symptoms = [] } = anomalyKind(anomaly.kind);
  const seen = results.anomalies.map(familyOrKind);
  const symptom = symptoms.find((each) => seen.includes(each)) ?? symptoms[0];
  return symptom === undefined
    ? toFailure(anomaly, category, `invariant: ${anomaly.kind}`, title(1, anomaly.kind))
    : toFailure(anomaly, category, symptom, title(1, anomaly.kind), workload);
}

/**
 * Returns failures for the first violation, and for the wrong results proven before it. Later
 * violations and wrong results count as consequences of the first violation.
 */
function safetyFailures(run: InvalidRun): Failure[] {
  const { anomalies, findings } = run.results;
  const [violation] = anomaliesIn(run, 'rule');
  const precedesViolation = (anomaly: Anomaly): boolean =>
    violation === undefined || provenNs(anomaly, run) < provenNs(violation, run);

  const wrongResults = anomaliesIn(run, 'result').filter(precedesViolation);
  const ofFindings = findings.flatMap((finding) => {
    const listed = finding.anomalies.map((index) => anomalies[index]!).filter((each) => wrongResults.includes(each));
    // The finding's first kind of anomaly gives the signature. Other kinds count as consequences.
    const named = listed.filter(({ kind }) => kind === listed[0]!.kind);
    const others = listed.filter((each) => !named.includes(each));
    return subsume(resultFailures(finding.title, named, run), others, run);
  });
  const own = subsumeStaleness(ofFindings);
  if (violation === undefined) {
    return own;
  }

  // Illustrate the failure with whichever anomaly the results list first: the violation or one of
  // its consequences. A client's stale read, say, is easier to follow than the rule behind it.
  const consequences = anomaliesIn(run, 'result').filter((each) => !precedesViolation(each));
  const anomaly = anomalies.find((each) => each === violation || consequences.includes(each))!;
  const later = [...consequences, ...anomaliesIn(run, 'rule')];
  const { signature } = subsume([ruleFailure(violation, run)], later, run)[0]!;
  return [{ signature, anomaly }, ...own];
}

/**
 * Lets a loss subsume even the stale reads that preceded it. A write that is acknowledged too early
 * is missed by reads until it commits, and lost if it never does, so chance decides which shows
 * first. A loss after a power cut subsumes no earlier read, because reads do see unsynced data.
 */
function subsumeStaleness(failures: Failure[]): Failure[] {
  const loss = failures.find(({ signature }) => signature.symptom === 'loss');
  if (loss === undefined) {
    return failures;
  }
  const stale = failures.map(({ signature }) => signature).filter(({ symptom }) => symptom === 'staleness');
  return failures
    .filter(({ signature }) => !stale.includes(signature))
    .map((failure) => (failure === loss ? { ...loss, signature: withSubsumed(loss.signature, stale) } : failure));
}

/** Sets each failure's `subsumed` to the signatures that `consequences` would have on their own. */
function subsume(failures: readonly Failure[], consequences: readonly Anomaly[], run: InvalidRun): Failure[] {
  // A family of wrong results gets only one signature, but each rule gets its own.
  const examples = distinctBy(consequences, (each) => (isProtocolRule(each.kind) ? each.kind : familyOrKind(each)));
  const signatures = examples.flatMap((example) => {
    if (isProtocolRule(example.kind)) {
      return ruleFailure(example, run).signature;
    }
    const alike = consequences.filter(({ kind }) => kind === example.kind);
    const isCovered = failures.some(
      ({ signature, anomaly }) =>
        signature.workload !== null && anomalyKind(anomaly.kind).family === familyOrKind(example),
    );
    return isCovered ? [] : resultFailures(titleOf(example, run), alike, run).map(({ signature }) => signature);
  });
  return failures.map(({ signature, anomaly }) => ({ signature: withSubsumed(signature, signatures), anomaly }));
}

function withSubsumed(signature: Signature, added: readonly Signature[]): Signature {
  const subsumed = distinctSignatures([signature, ...(signature.subsumed ?? []), ...added]).slice(1);
  return subsumed.length === 0 ? signature : { ...signature, subsumed };
}

/** Keeps the first signature with each id. */
export function distinctSignatures(signatures: readonly Signature[]): Signature[] {
  return distinctBy(signatures, ({ id }) => id);
}

/** Turns wrong results that clients saw into failures. All `anomalies` must have the same kind. */
function resultFailures(title: string, anomalies: readonly Anomaly[], run: InvalidRun): Failure[] {
  return anomalies.map((anomaly) => {
    if (anomalyKind(anomaly.kind).isOfState) {
      return toFailure(anomaly, 'result', withDetail(anomaly.kind, anomaly, 'check'), title);
    }
    const family = familyOrKind(anomaly);
    const symptom = family === 'loss' && needsPowerCut(anomalies, run) ? 'loss after a power cut' : family;
    return toFailure(anomaly, 'result', symptom, title, run.workload);
  });
}

/**
 * Whether a missing fsync can explain the losses. That requires a power cut that discarded data
 * between each write and the read that missed it. The power cut at the end of a run always
 * qualifies: all data is read just before it, so a loss that shows only afterwards is due to that
 * cut.
 */
function needsPowerCut(losses: readonly Anomaly[], run: InvalidRun): boolean {
  const { results, history } = run;
  const cuts = [
    ...results.faults.filter(({ discarded = {} }) => Object.values(discarded).some(({ length }) => length > 0)),
    ...nemesisOperations(history)
      .filter((operation) => isEvent(operation, 'final-power-cut'))
      .map(({ time = 0 }) => ({ startTime: time, endTime: time })),
  ];
  return losses.every((loss) => {
    const writtenNs = history.at(Math.min(...loss.operations))?.time ?? 0;
    return cuts.some(({ startTime, endTime = writtenNs }) => writtenNs <= endTime && startTime <= provenNs(loss, run));
  });
}

function crashFailures(run: InvalidRun): Failure[] {
  const logged = unreported(anomaliesIn(run, 'log'), run).map(logFailure);
  const errors = ownErrors(run).map((error) => {
    const symptom = `error: ${withoutData(detailOf(error, 'error') ?? '')}${fileOf(error)}`;
    return toFailure(error, 'error', symptom, titleOf(error, run));
  });
  return [...anomaliesIn(run, 'crash').map(crashFailure), ...logged, ...errors];
}

/**
 * Returns the failed requests that get a signature. An error after a crash is attributed to the
 * crash, unless it has a source location, which shows that running code produced it.
 */
function ownErrors(run: CheckedHistory): Anomaly[] {
  const crashes = anomaliesIn(run, 'crash');
  return anomaliesIn(run, 'error').filter(
    (error) => detailOf(error, 'source') !== null || !follows(error, crashes, run),
  );
}

/** Leaves out the log lines of a crash or a failed request that has a signature anyway. */
function unreported(lines: readonly Anomaly[], run: CheckedHistory): Anomaly[] {
  const crashes = anomaliesIn(run, 'crash');
  const isOfCrash = (line: Anomaly): boolean => {
    const stack = detailOf(line, 'stack');
    return stack === null
      ? anomalyKind(line.kind).family === 'crash' && crashes.some(({ nodes }) => nodes?.[0] === line.nodes?.[0])
      : crashes.some((crash) => detailOf(crash, 'stack') === stack);
  };
  // If several stacks have the text that a response quotes, it stands for none of them.
  const quoted = ownErrors(run).flatMap((error) => {
    const response = mask(detailOf(error, 'error') ?? '');
    const candidates = lines.filter(
      (line) => line.kind === loggedErrorKind && response.includes(mask(detailOf(line, 'text') ?? '')),
    );
    return candidates.length === 1 ? candidates : [];
  });
  return lines.filter((line) => !isOfCrash(line) && !quoted.includes(line));
}

/** How the titles of crashes and of lines in a log begin. The message follows. */
export const crashTitlePrefix = 'A node crashed: ';
export const logTitlePrefix = 'A node logged: ';

function logFailure(line: Anomaly): Failure {
  const text = lastOutputLine(detailOf(line, 'text') ?? '') ?? '';
  const symptom = `${familyOrKind(line)}: ${detailOf(line, 'stack') ?? mask(text)}`;
  return toFailure(line, 'log', symptom, logTitlePrefix + text);
}

function crashFailure(crash: Anomaly): Failure {
  const message = crashMessage(detailOf(crash, 'output') ?? '', detailOf(crash, 'killedBy') ?? undefined);
  const symptom = `crash: ${detailOf(crash, 'stack') ?? mask(message) + fileOf(crash)}`;
  // Different crashes on the JVM often have the same wrapper, and a title has no room for it.
  return toFailure(crash, 'crash', symptom, crashTitlePrefix + message.split('; Caused by: ').at(-1));
}

/**
 * Names the file that failed, as in ` at db`. The folder and the extension are left out, because
 * they differ between a source file and its build in a container.
 */
function fileOf(anomaly: Anomaly): string {
  const file = detailOf(anomaly, 'source')?.replace(/:\d+.*/, '');
  return file === undefined ? '' : ` at ${parse(file).name}`;
}

/** Removes the stack frames or the file from the end of an id. */
export function withoutFrames(id: string): string {
  return id.replace(/ at \S+(, \S+)*$/, '');
}

function livenessFailures(run: InvalidRun): Failure[] {
  const toLiveness = (anomaly: Anomaly, symptom: string): Failure =>
    toFailure(anomaly, anomalyKind(anomaly.kind).category, symptom, titleOf(anomaly, run));

  // The requests that hang later usually wait for the first.
  const hangs = anomaliesIn(run, 'hang').slice(0, 1);
  const failures = [
    ...hangs.map((hang) => toLiveness(hang, `hang: ${mask(detailOf(hang, 'work')?.replace(/\?.*/, '') ?? '')}`)),
    ...anomaliesIn(run, 'shutdown').map((anomaly) => toLiveness(anomaly, anomaly.kind)),
  ];

  const explanations = anomaliesIn(run, 'rule', 'crash', 'hang');
  const stalls = anomaliesIn(run, 'stall').filter((stall) => !follows(stall, explanations, run));
  const violation = stalls.find(({ kind }) => isProtocolRule(kind));
  if (violation !== undefined) {
    return [...failures, ruleFailure(violation, run)];
  }
  // Timeouts and pauses come with a failure to recover in some runs, and say less about it.
  const unmet = stalls.filter((stall) => detailOf(stall, 'condition') !== null);
  return [...failures, ...(unmet.length > 0 ? unmet : stalls).map((stall) => toLiveness(stall, stallSymptom(stall)))];
}

/** Names the unmet condition and its error, as in `liveness: action snapshot: busy`. */
function stallSymptom(stall: Anomaly): string {
  const condition = detailOf(stall, 'condition');
  if (condition === null) {
    return `liveness: ${stall.kind}`;
  }
  const name = [condition, detailOf(stall, 'action')].filter(Boolean).join(' ');
  const error = mask(detailOf(stall, 'error') ?? '').replaceAll(/\s+/g, ' ');
  return ['liveness', name, shortenError(error, maxErrorLength)].filter(Boolean).join(': ');
}

/** An error may quote a whole page. Express begins its message after 150 characters of markup. */
const maxErrorLength = 500;

/**
 * Whether an anomaly was proven after one of `causes`. It may also be up to `concurrencyNs`
 * earlier, because the operations that show a cause and its effect can be concurrent.
 */
function follows(anomaly: Anomaly, causes: readonly Anomaly[], run: CheckedHistory): boolean {
  return causes.some((cause) => provenNs(cause, run) <= provenNs(anomaly, run) + concurrencyNs);
}

/**
 * Returns failures for checkers that failed without reporting an anomaly, as a user's checker may.
 * The checker `recovery` is left out, because without an anomaly it only repeats another checker's
 * verdict. But if `found` is empty, every failed checker counts, so that the run has a signature.
 */
function bareVerdicts({ results, workload }: InvalidRun, found: readonly Failure[]): Failure[] {
  return Object.entries(results.checkers)
    .filter(
      ([name, { valid, anomalies }]) =>
        valid === false && (found.length === 0 || (anomalies.length === 0 && name !== 'recovery')),
    )
    .map(([name, { reason }]) => {
      const anomaly = { kind: name, sentence: asSentence(reason), operations: [] };
      return toFailure(anomaly, 'result', `check: ${name}`, `The check ${name} failed`, workload);
    });
}

function titleOf(anomaly: Anomaly, { results }: InvalidRun): string {
  return results.findings.find((finding) => familyOrKind(finding) === familyOrKind(anomaly))?.title ?? anomaly.sentence;
}

function detailOf({ details }: Anomaly, name: string): string | null {
  const value = details?.[name];
  return typeof value === 'string' ? value : null;
}

/** Appends a detail to a symptom, if the anomaly has it. */
function withDetail(symptom: string, anomaly: Anomaly, name: string): string {
  return [symptom, detailOf(anomaly, name)].filter(Boolean).join(': ');
}

/** Sorts safety violations before crashes, and crashes before failures of liveness. */
export function bySeverity(a: Pick<Signature, 'severity'>, b: Pick<Signature, 'severity'>): number {
  return severities.indexOf(a.severity) - severities.indexOf(b.severity);
}

interface SignedRun {
  readonly signatures: readonly Signature[];
  /** The number of runs that this one stands for. The default is 1. */
  readonly count?: number;
}

function countRuns(runs: readonly SignedRun[]): number {
  return runs.reduce((sum, { count = 1 }) => sum + count, 0);
}

/**
 * Returns a group for each signature, the most severe and then the most frequent first. A run is in
 * the group of each of its signatures, and a group has the signature of its first run.
 */
export function groupBySignature<Run extends SignedRun>(
  runs: readonly Run[],
): { readonly signature: Signature; readonly runs: readonly Run[] }[] {
  const occurrences = runs.flatMap((run) => run.signatures.map((signature) => ({ signature, run })));
  return [...Map.groupBy(occurrences, ({ signature }) => signature.id).values()]
    .map((group) => ({ signature: group[0]!.signature, runs: group.map(({ run }) => run) }))
    .sort((a, b) => bySeverity(a.signature, b.signature) || countRuns(b.runs) - countRuns(a.runs));
}

/** Among the runs with the signature `id`, finds the other ids that occur in at least half. */
export function oftenOccursWith(id: string, runs: readonly SignedRun[]): string[] {
  const own = runs.filter(({ signatures }) => signatures.some((each) => each.id === id));
  return groupBySignature(own)
    .filter((group) => group.signature.id !== id && 2 * countRuns(group.runs) >= countRuns(own))
    .map(({ signature }) => signature.id);
}
