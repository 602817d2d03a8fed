import { plural } from '../../base/format.ts';
import type { Operation } from '../../history/operation.ts';
import { describeLimit } from '../budget.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';
import { type Analysis, completionIndex, type OrderVerdict, operationIndices, type ReportAnomaly } from './analysis.ts';
import { type Cycle, type Cycles, describeCycle, findCycles, isRedundant, noCycles } from './cycles/cycles.ts';
import { checkDurability } from './durability.ts';
import { analyzeLists } from './lists/list-append.ts';
import { boundaryOf, modelsRuledOutBy } from './models.ts';
import { analyzeRegisters } from './registers/rw-register.ts';
import { type ResolvedOptions, resolveOptions, type TransactionOptions } from './request.ts';
import { outcomes, type Transactions } from './transactions.ts';
import { none } from './versions.ts';

export interface RegisterOptions extends TransactionOptions {
  /**
   * The initial value of every key, or an object that maps each key to its initial value. Null
   * always counts as an initial value too.
   */
  readonly initial?: unknown;
}

/**
 * Checks list append and read transactions, such as `[["append","x",1],["r","x",[1]]]`, for
 * anomalies forbidden by the requested consistency models. Each element may be appended to a key
 * only once. Every reported anomaly is real, but an anomaly that no read observes may be missed
 * (Kingsbury and Alvaro 2020). Runs in linear time, apart from the cycle search.
 */
export function checkListAppend(history: Iterable<Operation>, options: TransactionOptions = {}): CheckerResult {
  const request = resolveOptions(options);
  return checkAnalysis(analyzeLists(history), request);
}

/**
 * Checks register read and write transactions, such as `[["w","x",1],["r","x",1]]`, for anomalies
 * forbidden by the requested consistency models. Each value may be written to a key only once.
 */
export function checkRwRegister(history: Iterable<Operation>, options: RegisterOptions = {}): CheckerResult {
  const request = resolveOptions(options);
  return checkAnalysis(analyzeRegisters(history, options.initial), request);
}

function checkAnalysis(analysis: Analysis, request: ResolvedOptions): CheckerResult {
  const violations = new AnomalyCollector();
  const unrequested = new AnomalyCollector();
  const findingsOf = (kind: string): AnomalyCollector => (request.forbidden.has(kind) ? violations : unrequested);
  const report: ReportAnomaly = (kind, transaction, describe) => {
    // Skip G-cursor if G-single is also being checked, because the G-single cycle shows the same
    // problem.
    if (kind !== 'G-cursor' || !request.targets.has('G-single')) {
      findingsOf(kind).add(kind, completionIndex(analysis.transactions, transaction), describe);
    }
  };
  analysis.report(report);
  if (request.checksSessions) {
    analysis.reportSessions(report);
  }
  const quickVerdict = violations.total === 0 ? (analysis.searchOrder?.(request, true) ?? null) : null;
  const cycles =
    quickVerdict?.kind === 'holds' && quickVerdict.isSerial && unrequested.total === 0
      ? noCycles(quickVerdict.dependencies)
      : findCycles(analysis, request);
  const ruledOutModels = new Set(
    modelsRuledOutBy([...violations.kinds, ...unrequested.kinds, ...cycles.found.map(({ kind }) => kind)]),
  );
  for (const cycle of dropRedundant(analysis, request, cycles.found, [...violations.kinds, ...unrequested.kinds])) {
    const members = cycle.steps.map(({ from }) => from);
    findingsOf(cycle.kind).add(cycle.kind, operationIndices(analysis.transactions, members).at(-1), () =>
      describeCycle(analysis, cycle),
    );
  }
  const needsFullSearch = violations.total === 0 && quickVerdict?.kind === 'undecided';
  const orderVerdict = needsFullSearch ? (analysis.searchOrder?.(request, false) ?? null) : quickVerdict;
  if (violations.total === 0 && orderVerdict?.kind === 'violated' && orderVerdict.anomaly !== null) {
    const { kind, ...described } = orderVerdict.anomaly;
    violations.add(kind, described.operations.at(-1), () => described);
  }
  const boundary = boundaryOf([...violations.kinds, ...unrequested.kinds]);
  const ruledOut = boundary.not.length === 0 ? '' : `; so it is not ${boundary.not.join(', not ')}`;
  const durability = request.hasModel ? checkDurability(analysis) : null;
  const lost = durability?.findings.total ?? 0;
  const suffix = `${unrequested.total === 0 ? '' : `; other anomalies (not requested): ${unrequested.formatCounts()}`}${ruledOut}`;
  const { marks: _, ...unrequestedAnomalies } = unrequested.result();
  const stats = {
    requested: request.description,
    not: boundary.not,
    'also-not': boundary.alsoNot,
    ...countOutcomes(analysis.transactions),
    ...analysis.stats,
    dependencies: cycles.dependencies,
    components: cycles.components,
    largestComponent: cycles.largest,
    ...(durability === null ? {} : { acknowledgedWrites: durability.acknowledged }),
    ...(unrequested.total === 0 ? {} : { unrequested: unrequestedAnomalies }),
  };
  if (violations.total + lost > 0) {
    // List lost writes first: they are the most severe anomalies and often cause others.
    const all = new AnomalyCollector();
    if (durability !== null) {
      all.addAll(durability.findings.result());
    }
    all.addAll(violations.result());
    return { valid: false, reason: `anomalies: ${all.formatCounts()}${suffix}`, ...all.result(), stats };
  }
  const unknownText = unknownReason(analysis, request, cycles, ruledOutModels, orderVerdict);
  if (unknownText !== null) {
    return { valid: 'unknown', reason: `${unknownText}${suffix}`, anomalies: [], stats };
  }
  const committed = plural(stats.ok, 'committed transaction');
  return {
    valid: true,
    reason: `no violation of ${request.description} found in ${committed}${durability?.summary ?? ''}${suffix}`,
    anomalies: [],
    stats,
  };
}

/**
 * Drops redundant cycles from the report. A cycle is redundant if each of its process-order and
 * real-time edges could be replaced by an rw edge, because it then repeats a plain dependency
 * cycle. Such a cycle is still kept if it rules out a model that the other anomalies do not, or if
 * it is forbidden and none of the others is.
 */
function dropRedundant(
  analysis: Analysis,
  { forbidden }: ResolvedOptions,
  cycles: readonly Cycle[],
  otherKinds: readonly string[],
): readonly Cycle[] {
  const redundant = new Set(cycles.filter((cycle) => isRedundant(analysis, cycle)));
  if (redundant.size === 0) {
    return cycles;
  }
  const reportedKinds = [...otherKinds, ...cycles.filter((cycle) => !redundant.has(cycle)).map(({ kind }) => kind)];
  const ruledOutModels = new Set(modelsRuledOutBy(reportedKinds));
  const hasViolation = reportedKinds.some((kind) => forbidden.has(kind));
  const addsInformation = (kind: string): boolean =>
    (!hasViolation && forbidden.has(kind)) || modelsRuledOutBy([kind]).some((model) => !ruledOutModels.has(model));
  return cycles.filter((cycle) => !redundant.has(cycle) || addsInformation(cycle.kind));
}

/**
 * Returns the reason the verdict is unknown, or null if it is known. `ruledOutModels` holds the
 * models ruled out by anomalies.
 */
function unknownReason(
  analysis: Analysis,
  request: ResolvedOptions,
  cycles: Cycles,
  ruledOutModels: ReadonlySet<string>,
  orderVerdict: OrderVerdict | null,
): string | null {
  const { transactions } = analysis;
  if (orderVerdict?.kind === 'undecided') {
    return orderVerdict.reason;
  }
  if (orderVerdict?.kind === 'violated') {
    return `${request.description} cannot be checked, because the history has more severe anomalies`;
  }
  const unconfirmed = request.indirectChecks.find(({ impliedBy }) => ruledOutModels.has(impliedBy));
  if (orderVerdict === null && unconfirmed !== undefined) {
    return `no violation of ${unconfirmed.name} found, but it can only be confirmed through ${unconfirmed.impliedBy}, which is violated`;
  }
  if (request.scopes.includes('realtime') && transactions.invocations.includes(none)) {
    return `no anomaly found, but ${request.description} depends on real-time order, and some transactions have no invocation`;
  }
  const [first, ...more] = analysis.uncheckedReasons();
  if (first !== undefined) {
    return more.length === 0 ? first : `${first}; likewise for ${plural(more.length, 'more key')}`;
  }
  const undecided = [...cycles.undecided].filter((kind) => request.targets.has(kind));
  if (orderVerdict === null && undecided.length > 0) {
    const cause = request.budget.deadlineReached()
      ? describeLimit('time', request.budget)
      : 'the search reached its step limit';
    return `could not rule out ${undecided.join(', ')} in a strongly connected component of ${cycles.largest} transactions: ${cause}`;
  }
  if (!transactions.writes.includes(0)) {
    return 'no committed transaction read anything, so there is nothing to check';
  }
  if (cycles.dependencies === 0) {
    return 'no transaction read or overwrote the write of another, so there is nothing to check';
  }
  return null;
}

function countOutcomes({ count, outcomes: allOutcomes, versions }: Transactions) {
  const countOf = (outcome: number): number => allOutcomes.reduce((sum, value) => sum + (value === outcome ? 1 : 0), 0);
  const ok = countOf(outcomes.ok);
  const fail = countOf(outcomes.fail);
  const info = countOf(outcomes.info);
  return { transactions: count, ok, fail, info, keys: versions.keyCount };
}
