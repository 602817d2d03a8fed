import type { Operation } from '../../history/operation.ts';
import { exhaustedInWords } from '../budget.ts';
import { type CheckerResult, counted, Findings } from '../verdict.ts';
import type { Analysis, Report, Ruling } from './analysis.ts';
import { type Cycle, type Cycles, describeCycle, findCycles, isRetold, noCycles } from './cycles/cycles.ts';
import { judgeDurability } from './durability.ts';
import { analyzeLists } from './lists/list-append.ts';
import { boundaryOf, modelsRuledOutBy } from './models.ts';
import { analyzeRegisters } from './registers/rw-register.ts';
import { none } from './registers/versions.ts';
import { type ResolvedOptions, resolveRequest, type TransactionOptions } from './request.ts';
import { outcomes, type Transactions } from './transactions.ts';

export interface RegisterOptions extends TransactionOptions {
  /** The initial value of every key, or an object that maps each key to its initial value. Null always counts as an initial value too. */
  readonly initial?: unknown;
}

/**
 * Checks list append and read transactions, such as `[["append","x",1],["r","x",[1]]]`, for anomalies forbidden by the requested consistency models.
 * Each element may be appended to a key only once. Every reported anomaly is real, but an anomaly that no read observes may be missed (Kingsbury and
 * Alvaro 2020). Runs in linear time, apart from the cycle search.
 */
export function checkListAppend(history: Iterable<Operation>, options: TransactionOptions = {}): CheckerResult {
  const request = resolveRequest(options);
  return judge(analyzeLists(history), request);
}

/**
 * Checks register read and write transactions, such as `[["w","x",1],["r","x",1]]`, for anomalies forbidden by the requested consistency models. Each
 * value may be written to a key only once.
 */
export function checkRwRegister(history: Iterable<Operation>, options: RegisterOptions = {}): CheckerResult {
  const request = resolveRequest(options);
  return judge(analyzeRegisters(history, options.initial), request);
}

function judge(analysis: Analysis, request: ResolvedOptions): CheckerResult {
  const wrong = new Findings();
  const others = new Findings();
  const findingsOf = (kind: string): Findings => (request.forbidden.has(kind) ? wrong : others);
  const report: Report = (kind, describe) => {
    // Skip G-cursor if G-single is also being checked, because the G-single cycle shows the same problem.
    if (kind !== 'G-cursor' || !request.sought.has('G-single')) findingsOf(kind).add(kind, describe);
  };
  analysis.report(report);
  if (request.seeksSessions) analysis.reportSessions(report);
  const early = wrong.total === 0 ? (analysis.rule?.(request, true) ?? null) : null;
  const cycles =
    early?.kind === 'holds' && early.isSerial && others.total === 0
      ? noCycles(early.dependencies)
      : findCycles(analysis, request);
  const impossible = new Set(
    modelsRuledOutBy([...wrong.kinds, ...others.kinds, ...cycles.found.map(({ kind }) => kind)]),
  );
  for (const cycle of worthTelling(analysis, request, cycles.found, [...wrong.kinds, ...others.kinds])) {
    findingsOf(cycle.kind).add(cycle.kind, () => describeCycle(analysis, cycle));
  }
  const isOpen = wrong.total === 0 && early?.kind === 'undecided';
  const ruling = isOpen ? (analysis.rule?.(request, false) ?? null) : early;
  if (wrong.total === 0 && ruling?.kind === 'violated' && ruling.anomaly !== null) {
    const { kind, ...described } = ruling.anomaly;
    wrong.add(kind, () => described);
  }
  const boundary = boundaryOf([...wrong.kinds, ...others.kinds]);
  const ruledOut = boundary.not.length === 0 ? '' : `; so it is not ${boundary.not.join(', not ')}`;
  const durability = request.asksForModel ? judgeDurability(analysis) : null;
  const lost = durability?.findings.total ?? 0;
  const besides = `${others.total === 0 ? '' : `; beside what was asked for: ${others.inWords()}`}${ruledOut}`;
  const stats = {
    asked: request.asked,
    not: boundary.not,
    'also-not': boundary.alsoNot,
    ...countsOf(analysis.transactions),
    ...analysis.stats,
    dependencies: cycles.dependencies,
    components: cycles.components,
    largestComponent: cycles.largest,
    ...(durability === null ? {} : { acknowledgedWrites: durability.acknowledged }),
    ...(others.total === 0 ? {} : { notAskedFor: others.result() }),
  };
  if (wrong.total + lost > 0) {
    // List lost writes first: they are the most severe anomalies and often cause others.
    const all = new Findings();
    for (const findings of [durability?.findings, wrong]) if (findings !== undefined) all.addAll(findings.result());
    return { valid: false, reason: `anomalies: ${all.inWords()}${besides}`, ...all.result(), stats };
  }
  const unknown = whyUnknown(analysis, request, cycles, impossible, ruling);
  if (unknown !== null) return { valid: 'unknown', reason: `${unknown}${besides}`, anomalies: [], stats };
  const committed = counted(stats.ok, 'committed transaction');
  return {
    valid: true,
    reason: `nothing that ${request.asked} rules out was found among ${committed}${durability?.inWords ?? ''}${besides}`,
    anomalies: [],
    stats,
  };
}

/**
 * Drops redundant cycles from the report. A cycle is redundant if each of its process-order and real-time edges could be replaced by an rw edge,
 * because it then repeats a plain dependency cycle. Such a cycle is still kept if it rules out a model that the other anomalies do not, or if it is
 * forbidden and none of the others is.
 */
function worthTelling(
  analysis: Analysis,
  { forbidden }: ResolvedOptions,
  cycles: readonly Cycle[],
  otherKinds: readonly string[],
): readonly Cycle[] {
  const retold = new Set(cycles.filter((cycle) => isRetold(analysis, cycle)));
  if (retold.size === 0) return cycles;
  const told = [...otherKinds, ...cycles.filter((cycle) => !retold.has(cycle)).map(({ kind }) => kind)];
  const impossible = new Set(modelsRuledOutBy(told));
  const isWrong = told.some((kind) => forbidden.has(kind));
  const says = (kind: string): boolean =>
    (!isWrong && forbidden.has(kind)) || modelsRuledOutBy([kind]).some((model) => !impossible.has(model));
  return cycles.filter((cycle) => !retold.has(cycle) || says(cycle.kind));
}

/** Returns the reason the verdict is unknown, or null if it is known. `impossible` holds the models ruled out by anomalies. */
function whyUnknown(
  analysis: Analysis,
  request: ResolvedOptions,
  cycles: Cycles,
  impossible: ReadonlySet<string>,
  ruling: Ruling | null,
): string | null {
  const { transactions } = analysis;
  if (ruling?.kind === 'undecided') return ruling.why;
  if (ruling?.kind === 'violated')
    return `${request.asked} cannot be judged, because the history has worse anomalies than it forbids`;
  const open = request.partlyDecided.find(({ shownBy }) => impossible.has(shownBy));
  if (ruling === null && open !== undefined) {
    return `nothing was found against ${open.name}, but a history shows it only if ${open.shownBy} holds, which does not`;
  }
  if (request.scopes.includes('realtime') && transactions.invocations.includes(none)) {
    return `nothing was found, but transactions without invocations may have begun at any time, and ${request.asked} goes by the order in time`;
  }
  const [first, ...more] = analysis.unjudged();
  if (first !== undefined)
    return more.length === 0 ? first : `${first}; the same of ${counted(more.length, 'key')} more`;
  const undecided = [...cycles.undecided].filter((kind) => request.sought.has(kind));
  if (ruling === null && undecided.length > 0) {
    const why = request.budget.deadlineReached()
      ? exhaustedInWords('time', request.budget)
      : 'the search would have been too long';
    return `whether there is ${undecided.join(', ')} was not decided: among ${cycles.largest} transactions that follow one another in cycles, ${why}`;
  }
  if (!transactions.writes.includes(0))
    return 'no committed transaction has read anything, so nothing shows what the others did';
  if (cycles.dependencies === 0)
    return 'no transaction has read or overwritten what another wrote, so nothing was put to the test';
  return null;
}

function countsOf({ count, outcomes: all, versions }: Transactions) {
  const of = (outcome: number): number => all.reduce((sum, each) => sum + (each === outcome ? 1 : 0), 0);
  return {
    transactions: count,
    ok: of(outcomes.ok),
    fail: of(outcomes.fail),
    info: of(outcomes.info),
    keys: versions.keyCount,
  };
}
