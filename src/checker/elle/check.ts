// The entry points of the transaction checker. A check has four steps:
//
// 1. Scan for anomalies that single reads, transactions or sessions show.
// 2. Search the dependency graph for cycles. For registers, whose reads do not reveal the order of
//    writes, also search for an order of the transactions that explains all reads.
// 3. Check that no acknowledged write is lost.
// 4. Give the verdict: false if an anomaly is forbidden, unknown if anything was left unchecked,
//    and true otherwise.
//
// As in Elle, a *model* is a consistency model, and G0, G-single and so on are Adya's anomalies.
// The *request* is what the user asked to check. An anomaly that it forbids is a *violation*. Its
// `targets` are the anomalies to search for: the forbidden ones, and those needed to confirm a
// model through a stronger one.

import { formatCount, plural } from '../../base/format.ts';
import type { Operation } from '../../history/operation.ts';
import { describeLimit } from '../budget.ts';
import { withAssumedOrigins } from '../partial.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';
import {
  type Analysis,
  completionIndex,
  type OrderVerdict,
  operationIndices,
  type ReportAnomaly,
  type SearchEffort,
} from './analysis.ts';
import { type Cycle, type Cycles, describeCycle, findCycles, isRedundant, noCycles } from './cycles/cycles.ts';
import { checkDurability } from './durability.ts';
import { analyzeLists } from './lists/list-append.ts';
import { boundaryOf, modelsRuledOutBy } from './models.ts';
import { viewsOf } from './predicates/views.ts';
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
  return rwRegisterChecker(history, options)(options.initial);
}

/** Reads the history, and returns a function that checks it. See `analyzeRegisters`. */
export function rwRegisterChecker(history: Iterable<Operation>, options: TransactionOptions) {
  const request = resolveOptions(options);
  const analyze = analyzeRegisters(history, request.isExcerpt);
  return (initial: unknown, isGuess = false): CheckerResult => checkAnalysis(analyze(initial, isGuess), request);
}

/** The anomalies found so far, divided by whether the request forbids them. */
class FoundAnomalies {
  readonly violations = new AnomalyCollector();
  readonly unrequested = new AnomalyCollector();
  /** The transactions of an excerpt that read a value without a writer. */
  readonly unexplainedReaders = new Set<number>();
  readonly #forbidden: ReadonlySet<string>;

  constructor(forbidden: ReadonlySet<string>) {
    this.#forbidden = forbidden;
  }

  collectorFor(kind: string): AnomalyCollector {
    return this.#forbidden.has(kind) ? this.violations : this.unrequested;
  }

  get kinds(): string[] {
    return [...this.violations.kinds, ...this.unrequested.kinds];
  }
}

interface SearchResults {
  readonly cycles: Cycles;
  /** The models that the scans and the cycles rule out. */
  readonly ruledOutModels: ReadonlySet<string>;
  /** Null if there was no search for an order: for lists, or if a scan had found a violation. */
  readonly orderVerdict: OrderVerdict | null;
}

function checkAnalysis(analysis: Analysis, request: ResolvedOptions): CheckerResult {
  const found = scanForAnomalies(analysis, request);
  const searches = runSearches(analysis, request, found);
  // An acknowledged append is *skipped* if a read lacks it, but has an append that began later.
  // That proves a loss only if the model respects real time, and so forbids G0-realtime. A skipped
  // append has then already caused a cycle, but is also reported as lost, which is easier to
  // understand.
  const mayHaveSkipped = found.violations.total > 0 && request.forbidden.has('G0-realtime');
  const skipped = mayHaveSkipped ? analysis.skippedWrites?.() : undefined;
  const durability = request.hasModel ? checkDurability(analysis, skipped) : null;

  const stats = collectStats({ analysis, request, found, cycles: searches.cycles });
  const others =
    found.unrequested.total === 0 ? '' : `; other anomalies (not requested): ${found.unrequested.formatCounts()}`;
  const ruledOut = stats.not.length === 0 ? '' : `; so it is not ${stats.not.join(', not ')}`;
  const suffix = `${others}${ruledOut}`;

  const lost = durability?.findings.total ?? 0;
  if (found.violations.total + lost > 0) {
    // List lost writes first: they are the most severe anomalies and often cause others.
    const all = new AnomalyCollector();
    if (durability !== null) {
      all.addAll(durability.findings.result());
    }
    all.addAll(found.violations.result());
    return { valid: false, reason: `anomalies: ${all.formatCounts()}${suffix}`, ...all.result(), stats };
  }

  const unknownText = unknownReason(analysis, request, searches);
  if (unknownText !== null) {
    return { valid: 'unknown', reason: `${unknownText}${suffix}`, anomalies: [], stats };
  }

  const committed = plural(stats.ok, 'committed transaction');
  const checked = `${committed}${durability?.summary ?? ''}${describeDecided(stats)}`;
  const reason = `no violation of ${request.description} found in ${checked}${suffix}`;
  return withAssumedOrigins({ valid: true, reason, anomalies: [], stats }, found.unexplainedReaders.size, 'result');
}

function describeDecided(stats: { readonly predicateReads?: number; readonly decidedPredicateReads?: number }): string {
  const { predicateReads: count, decidedPredicateReads: decided = 0 } = stats;
  return count === undefined
    ? ''
    : `; the checker decided ${formatCount(decided)} of ${plural(count, 'predicate read')}`;
}

function scanForAnomalies(analysis: Analysis, request: ResolvedOptions): FoundAnomalies {
  const found = new FoundAnomalies(request.forbidden);
  const report: ReportAnomaly = (kind, transaction, describe) => {
    // In an excerpt, a value without a writer may have been written before its start.
    if (kind === 'garbage-read' && request.isExcerpt) {
      found.unexplainedReaders.add(transaction);
      return;
    }
    // Skip G-cursor if G-single is also being checked, because the G-single cycle shows the same
    // problem.
    if (kind !== 'G-cursor' || !request.targets.has('G-single')) {
      found.collectorFor(kind).add(kind, completionIndex(analysis.transactions, transaction), describe);
    }
  };

  analysis.report(report);
  if (request.checksSessions) {
    analysis.reportSessions(report);
  }
  return found;
}

/** Runs the searches, cheapest first, and adds their anomalies to `found`. */
function runSearches(analysis: Analysis, request: ResolvedOptions, found: FoundAnomalies): SearchResults {
  const { violations, unrequested } = found;
  const searchOrder = (effort: SearchEffort): OrderVerdict | null => analysis.searchOrder?.(request, effort) ?? null;

  // A serial order proves that there is no cycle, which saves building the dependency graph.
  const quickVerdict = violations.total === 0 ? searchOrder('quick') : null;
  const isSerial = quickVerdict?.kind === 'holds' && quickVerdict.isSerial;
  const cycles =
    isSerial && unrequested.total === 0 ? noCycles(quickVerdict.dependencies) : findCycles(analysis, request);

  const ruledOutModels = new Set(modelsRuledOutBy([...found.kinds, ...cycles.found.map(({ kind }) => kind)]));
  for (const cycle of dropRedundant(analysis, request, cycles.found, found.kinds)) {
    const members = cycle.steps.map(({ from }) => from);
    const lastIndex = operationIndices(analysis.transactions, members).at(-1);
    found.collectorFor(cycle.kind).add(cycle.kind, lastIndex, () => describeCycle(analysis, cycle));
  }

  // The full search is expensive, so it runs only if the verdict still depends on it.
  const needsFullSearch = violations.total === 0 && quickVerdict?.kind === 'undecided';
  const orderVerdict = needsFullSearch ? searchOrder('full') : quickVerdict;
  if (violations.total === 0 && orderVerdict?.kind === 'violated' && orderVerdict.anomaly !== null) {
    const { kind, ...described } = orderVerdict.anomaly;
    violations.add(kind, described.operations.at(-1), () => described);
  }
  return { cycles, ruledOutModels, orderVerdict };
}

interface FinishedCheck {
  readonly analysis: Analysis;
  readonly request: ResolvedOptions;
  readonly found: FoundAnomalies;
  readonly cycles: Cycles;
}

/**
 * Returns the `stats` of a result. Fields that do not apply are omitted rather than undefined,
 * because reports list every field.
 */
function collectStats({ analysis, request, found, cycles }: FinishedCheck) {
  const { predicates } = analysis;
  // `not` lists the weakest models that the anomalies rule out, and `alsoNot` the stronger ones.
  const boundary = boundaryOf(found.kinds);
  // Leave out `marks`, the anomalies' places on the report's timeline.
  const { anomalies, unlisted } = found.unrequested.result();
  return {
    requested: request.description,
    not: boundary.not,
    'also-not': boundary.alsoNot,
    ...countOutcomes(analysis.transactions),
    ...analysis.stats,
    ...(predicates && {
      predicateReads: predicates.count,
      decidedPredicateReads: Math.min(
        predicates.count,
        ...viewsOf(request.names).map((view) => predicates.decided[view]),
      ),
    }),
    dependencies: cycles.dependencies,
    components: cycles.components,
    largestComponent: cycles.largest,
    ...(found.unrequested.total === 0 ? {} : { unrequested: { anomalies, unlisted } }),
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

/** Returns why a history without violations cannot be called valid, or null if it can. */
function unknownReason(analysis: Analysis, request: ResolvedOptions, searches: SearchResults): string | null {
  const { cycles, ruledOutModels, orderVerdict } = searches;
  const { transactions } = analysis;
  if (orderVerdict?.kind === 'undecided') {
    return orderVerdict.reason;
  }
  if (orderVerdict?.kind === 'violated') {
    return `${request.description} cannot be checked, because the history has more severe anomalies`;
  }

  // Some models are confirmed only by showing that a stronger one holds, such as PRAM by causal
  // consistency. If the stronger model is violated, the requested one stays undecided.
  const unconfirmed = request.indirectChecks.find(({ impliedBy }) => ruledOutModels.has(impliedBy));
  if (orderVerdict === null && unconfirmed !== undefined) {
    const { name, impliedBy } = unconfirmed;
    return `no violation of ${name} found, but it can only be confirmed through ${impliedBy}, which is violated`;
  }
  // An orphan of an excerpt has no invocation either, but is known to begin before all others.
  const hasUnknownStart = (invoked: number, transaction: number): boolean =>
    invoked === none && !(request.isExcerpt && transactions.outcomes[transaction] === outcomes.info);
  if (request.scopes.includes('realtime') && transactions.invocations.some(hasUnknownStart)) {
    const obstacle = `${request.description} depends on real-time order, and some transactions have no invocation`;
    return `no anomaly found, but ${obstacle}`;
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
    const component = `a strongly connected component of ${cycles.largest} transactions`;
    return `could not rule out ${undecided.join(', ')} in ${component}: ${cause}`;
  }

  // The levels of the view `items` are about the rows that were returned.
  if (viewsOf(request.names).some((view) => view !== 'items' && analysis.predicates?.decided[view] === 0)) {
    return 'no anomaly found, but no predicate read could be decided: each may have seen several versions of a row';
  }
  // `writes` has an entry for each read or write in the history, which is 0 for a read.
  const hasReads = transactions.writes.includes(0) || analysis.predicates !== undefined;
  if (!hasReads) {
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
