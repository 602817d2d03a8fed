// One bug usually causes many anomalies of several kinds: a leader that loses its log gives `lost`
// writes, `split-brain` positions and a violation of `leader-completeness`. This file groups them
// into one finding, named after the kind that users notice, here `lost`.
//
// Of anomalies that are not listed, only the count and the marks are known.

import { formatCount, plural } from '../base/format.ts';
import { addToList } from '../base/multimap.ts';
import { recordOf } from '../base/value-checks.ts';
import { faultsAt, faultsNear } from './health/outages.ts';
import type { Overview } from './overview.ts';
import { describeRule, isProtocolRule, protocolRules, violationTitle } from './protocol.ts';
import { type Anomaly, type AnomalyCollector, countAnomalies, type FaultRecord, type Finding } from './verdict.ts';

const livenessRules = [
  'stalled',
  'stuck-request',
  'spurious-election',
  'spurious-error',
  'bounded-resources',
  'catch-up',
  'true-status',
  'handover',
];

/**
 * A *family* lists the kinds of anomalies that are symptoms of one defect, beginning with the kind
 * that best explains the rest. A kind that is not listed, such as that of a user's invariant, is a
 * family of its own.
 */
const families: Readonly<Record<string, readonly string[]>> = {
  loss: ['not-resumed', 'lost', 'vanished', 'torn-transaction'],
  order: [
    'split-brain',
    'inconsistent-offsets',
    'wrong-ack',
    'realtime',
    'nonmonotonic-send',
    'int-nonmonotonic-send',
    'fractured-revision',
    'gap',
    'poll-skip',
    'went-back',
    'nonmonotonic-poll',
  ],
  staleness: ['stale-read', 'stale', 'nonlinearizable'],
  // This is separate from `staleness`: lag does not explain a stale read, because a replica that is
  // behind must not serve linearizable reads at all.
  'non-convergence': ['not-converged'],
  isolation: [
    'incompatible-order',
    'cyclic-versions',
    'G1a',
    'dirty-update',
    'G1b',
    'precommitted-read',
    'G0',
    'G1c',
    'lost-update',
    'G-cursor',
    'G-single',
    'G-nonadjacent',
    'G2-item',
    'internal',
    'fractured-read',
    'causality-violation',
    'long-fork',
  ],
  sessions: [
    'read-your-writes',
    'missing-your-writes',
    'monotonic-reads',
    'non-monotonic-reads',
    'monotonic-writes',
    'non-monotonic-writes',
    'writes-follow-reads',
    'missing-read-write-dependency',
  ],
  crash: ['node-crash', 'crash', 'assertion', 'out-of-memory', 'memory-error'],
  liveness: ['no-recovery', 'no-progress', 'unexplained-timeout', ...livenessRules],
  protocol: protocolRules,
};

/**
 * Maps a family to the families that it can cause. Such a consequence joins the finding of its
 * cause, unless the consequence appeared first.
 */
const consequences: Readonly<Record<string, readonly string[]>> = {
  loss: ['order', 'staleness', 'non-convergence', 'isolation', 'sessions'],
  isolation: ['sessions'],
  crash: ['liveness'],
};

/**
 * A consequence may be marked this long before its cause, because the operations that show the two
 * are concurrent.
 */
export const concurrencyNs = 1e9;

/** The rest of a title after its count, for one anomaly and for several. */
const titles: Readonly<Record<string, readonly [one: string, several: string]>> = {
  'not-resumed': ['stall outlasted the faults', 'stalls outlasted the faults'],
  lost: ['write was lost', 'writes were lost'],
  vanished: ['element was read and then vanished', 'elements were read and then vanished'],
  duplicated: ['duplicate was found', 'duplicates were found'],
  'split-brain': ['part of the log differs between nodes', 'parts of the log differ between nodes'],
  realtime: ['write was ordered before an earlier one', 'writes were ordered before earlier ones'],
  'failed-but-delivered': ['failed write was delivered', 'failed writes were delivered'],
  'wrong-ack': ['acknowledgement was wrong', 'acknowledgements were wrong'],
  gap: ['read skipped a part of the log', 'reads skipped parts of the log'],
  'went-back': ['read went back in the log', 'reads went back in the log'],
  'inconsistent-offsets': ['part of the log differs between responses', 'parts of the log differ between responses'],
  'poll-skip': ['poll skipped records', 'polls skipped records'],
  'nonmonotonic-poll': ['poll went back in the log', 'polls went back in the log'],
  'nonmonotonic-send': ['record got too low an offset', 'records got too low an offset'],
  'int-nonmonotonic-send': [
    'send was reordered within its transaction',
    'sends were reordered within their transactions',
  ],
  'precommitted-read': ['transaction was read before it committed', 'transactions were read before they committed'],
  'torn-transaction': ['transaction was committed in part', 'transactions were committed in part'],
  'fractured-revision': ['revision was delivered in part', 'revisions were delivered in part'],
  'false-compaction': ['watch was wrongly cancelled as compacted', 'watches were wrongly cancelled as compacted'],
  'stale-read': ['key had a stale read', 'keys had stale reads'],
  'stale-version': ['operation returned too low a version', 'operations returned too low a version'],
  'stale-token': ['fencing token did not increase', 'fencing tokens did not increase'],
  'thin-air-read': ['key returned a value that nobody wrote', 'keys returned values that nobody wrote'],
  nonlinearizable: ['key is not linearizable', 'keys are not linearizable'],
  stale: ['read was stale', 'reads were stale'],
  'not-converged': ['replica did not converge', 'replicas did not converge'],
  'lost-update': ['update was overwritten unseen (lost update)', 'updates were overwritten unseen (lost update)'],
  'incompatible-order': ['read saw an incompatible order', 'reads saw an incompatible order'],
  oversold: ['item was oversold', 'items were oversold'],
  'negative-balance': ['read had a negative balance', 'reads had a negative balance'],
  diverged: ['divergence of replicas', 'divergences of replicas'],
  'final-check': ['final check failed', 'final checks failed'],
  hang: ['request or job never ended', 'requests or jobs never ended'],
  'corrupt-result': ['operation returned corrupt data', 'operations returned corrupt data'],
  'wrong-total': ['read had a wrong total', 'reads had a wrong total'],
  'wrong-balance': ['read had wrong balances', 'reads had wrong balances'],
  'out-of-bounds': ['read returned an impossible count', 'reads returned impossible counts'],
  G1a: ['read saw the write of a failed transaction (G1a)', 'reads saw writes of failed transactions (G1a)'],
  G1b: ['read saw an intermediate write (G1b)', 'reads saw intermediate writes (G1b)'],
  'unexplained-error': ['request failed, and no fault excuses it', 'requests failed, and no fault excuses them'],
  'unexplained-timeout': [
    'request timed out, and no fault excuses it',
    'requests timed out, and no fault excuses them',
  ],
  'dropped-request': ['request was dropped in a graceful shutdown', 'requests were dropped in graceful shutdowns'],
  'shutdown-timeout': ['graceful shutdown did not end in time', 'graceful shutdowns did not end in time'],
  'node-crash': ['node crashed', 'node crashes occurred'],
  'no-progress': [
    'period had no progress despite a healthy majority',
    'periods had no progress despite a healthy majority',
  ],
};

/**
 * Groups a run's anomalies by cause. `listed` is `Results.anomalies`, and `all` also knows the
 * unlisted ones. A history cannot prove that two anomalies have one cause, so only kinds that are
 * known to go together are grouped, and `related` keeps their counts.
 */
export function groupFindings(
  listed: readonly Anomaly[],
  all: AnomalyCollector,
  faults: readonly FaultRecord[],
  overview: Overview,
): Finding[] {
  const groups = groupKinds(all.kinds, (kind) => timesAt(all.marks(kind), overview));
  const findings = groups.map((kinds) => toFinding(kinds, { listed, all, faults, overview }));
  collectors.set(findings, all);
  return findings;
}

// Remembers the collector behind each list of findings, for `marksOf`. It is not a field of the
// findings, because they are written to results.json, which all the marks would bloat.
const collectors = new WeakMap<readonly Finding[], AnomalyCollector>();

/**
 * The marks of all anomalies of a kind, listed or not. Empty for findings that were read from a
 * file, rather than returned by a check.
 */
export function marksOf(findings: readonly Finding[], kind: string): readonly number[] {
  return collectors.get(findings)?.marks(kind) ?? [];
}

interface Evidence {
  readonly listed: readonly Anomaly[];
  readonly all: AnomalyCollector;
  readonly faults: readonly FaultRecord[];
  readonly overview: Overview;
}

/** `kinds` is a group from `groupKinds`, so its first kind names the finding. */
function toFinding(kinds: readonly string[], evidence: Evidence): Finding {
  const { listed, all, faults, overview } = evidence;
  const kind = kinds[0]!;
  const others = kinds.slice(1);

  // Transaction anomalies of different kinds are added up, because each is a separate wrong result.
  // In other families, several kinds may describe the same wrong result.
  const countedKinds = isIsolation(kind) ? [kind, ...others.filter(isIsolation)] : [kind];
  const count = countedKinds.reduce((sum, counted) => sum + all.count(counted), 0);
  const totalNote = countedKinds.length === 1 ? '' : `, among ${formatCount(count)} transaction anomalies`;

  const marks = countedKinds.flatMap((counted) => all.marks(counted));
  const activeFaults = faultsAt(faults, timesAt(marks, overview));
  const proofs = collectProofs(countedKinds, evidence);
  const nearby = activeFaults.length === 0 ? faultsNear(faults, timesAt(proofs[0] ?? [], overview)) : undefined;
  // Whether the anomaly appeared only after the power cut at the end of the run.
  const followsCut = listed.find((anomaly) => anomaly.kind === kind)?.details?.['after'] === 'final-power-cut';

  return {
    kind,
    title: countedTitle(kind, evidence) + totalNote,
    count,
    related: others.length === 0 ? undefined : Object.fromEntries(others.map((other) => [other, all.count(other)])),
    anomalies: [...indicesOfKinds(listed, [kind]), ...indicesOfKinds(listed, others)],
    operations: marks,
    faults: followsCut ? [] : activeFaults,
    nearby: followsCut ? { when: 'final-power-cut', faults: activeFaults } : nearby,
    precedesFaults: proofs.some((proof) => precedesFaults(proof, evidence)) ? true : undefined,
  };
}

/** For each anomaly of these kinds, the indices of the operations that prove it. */
function collectProofs(kinds: readonly string[], { listed, all, overview }: Evidence): (readonly number[])[] {
  const proofs = listed
    .filter(({ kind }) => kinds.includes(kind))
    .map(({ kind, operations }) => {
      // Some anomalies are proven only when the history ends, so its last operation is added: a
      // hang, and a loss that no read shows, such as an element that is never dequeued. In such a
      // loss, the last cited operation is the lost write itself, which is also the mark.
      const lastIndex = operations.at(-1);
      const isUnreadLoss = kind === 'lost' && lastIndex !== undefined && all.marks(kind).includes(lastIndex);
      return isUnreadLoss || kind === 'hang' ? [...operations, overview.times.length - 1] : operations;
    });
  // Unlisted stale reads have only a mark. That suffices here, because the mark is the last
  // operation of the proof.
  const staleReads = kinds.includes('stale-read') ? all.marks('stale-read') : [];
  return [...proofs, ...staleReads.map((mark) => [mark])];
}

/**
 * Whether an anomaly occurred before the first fault. All operations of its proof must precede that
 * fault, because a later fault can lose or repeat an earlier write.
 */
function precedesFaults(proof: readonly number[], { faults, overview }: Evidence): boolean {
  const isBeforeFaults = (index: number): boolean =>
    faults.every(({ startTime }) => (overview.times.at(index) ?? Number.POSITIVE_INFINITY) < startTime);
  return faults.length > 0 && proof.length > 0 && proof.every(isBeforeFaults);
}

function timesAt(indices: readonly number[], { times }: Overview): number[] {
  return indices.flatMap((index) => times.at(index) ?? []);
}

function indicesOfKinds(anomalies: readonly Anomaly[], kinds: readonly string[]): number[] {
  return anomalies.flatMap(({ kind }, index) => (kinds.includes(kind) ? [index] : []));
}

/**
 * Returns the kinds of each finding, with the kind that names it first. Findings keep the order of
 * their checkers, but liveness is last.
 */
function groupKinds(kinds: readonly string[], timesOf: (kind: string) => readonly number[]): string[][] {
  const groups = groupByFamily(kinds);
  mergeConsequences(groups, timesOf);

  // If one of Raft's invariants was violated (`protocol`) and clients saw wrong results, assume
  // that the violation caused them, and add it to the first finding about such results.
  const seenByClients = [...groups.keys()].find((family) => !['protocol', 'crash', 'liveness'].includes(family));
  if (seenByClients !== undefined) {
    mergeGroup(groups, { from: 'protocol', into: seenByClients });
  }

  const liveness = groups.get('liveness');
  const others = [...groups.values()].filter((group) => group !== liveness);
  return liveness === undefined ? others : [...others, liveness];
}

/** The kinds that occurred, by the name of their family. */
type Groups = Map<string, string[]>;

function groupByFamily(kinds: readonly string[]): Groups {
  const groups: Groups = new Map();
  for (const kind of kinds) {
    addToList(groups, familyOf(kind) ?? `only ${kind}`, kind);
  }

  for (const [family, ranking] of Object.entries(families)) {
    // Violations of Raft's invariants stay in the order in which they happened.
    if (family !== 'protocol') {
      groups.get(family)?.sort((a, b) => ranking.indexOf(baseKind(a)) - ranking.indexOf(baseKind(b)));
    }
  }
  return groups;
}

/** Merges each family into the one that causes it, unless it began earlier. */
function mergeConsequences(groups: Groups, timesOf: (kind: string) => readonly number[]): void {
  const beginNs = (family: string): number => {
    const timesNs = groups.get(family)?.flatMap(timesOf) ?? [];
    return timesNs.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
  };

  for (const [cause, effects] of Object.entries(consequences)) {
    for (const effect of effects) {
      if (groups.has(cause) && beginNs(effect) + concurrencyNs >= beginNs(cause)) {
        mergeGroup(groups, { from: effect, into: cause });
      }
    }
  }
}

function mergeGroup(groups: Groups, { from, into }: { readonly from: string; readonly into: string }): void {
  const moved = groups.get(from) ?? [];
  groups.get(into)!.push(...moved);
  groups.delete(from);
}

/** The name of the family of a kind of anomaly, such as `isolation`. */
export function familyOf(kind: string): string | undefined {
  return Object.keys(families).find((name) => families[name]?.includes(baseKind(kind)));
}

function isIsolation(kind: string): boolean {
  return familyOf(kind) === 'isolation';
}

/**
 * Returns the label for a finding's marks on a timeline: its kind, or a general term if it combines
 * several kinds of transaction anomalies.
 */
export function markKind({ kind, related = {} }: Finding): string {
  return isIsolation(kind) && Object.keys(related).some(isIsolation) ? 'transaction anomaly' : kind;
}

/** Strips the suffix `-process` or `-realtime`: `G-single-realtime` is a `G-single`. */
function baseKind(kind: string): string {
  return kind.replace(/-(process|realtime)$/, '');
}

/** One read can have many anomalies of these kinds: one for each element, range or partition. */
const kindsOfReads = ['stale', 'gap', 'poll-skip', 'went-back', 'nonmonotonic-poll'];

/**
 * Returns a finding's title. Its number counts the things that the title names, such as reads or
 * replicas, each of which may have several anomalies.
 */
function countedTitle(kind: string, { listed, all, overview: { acknowledged } }: Evidence): string {
  const count = all.count(kind);
  const examples = listed.filter((anomaly) => anomaly.kind === kind);

  // Count distinct replicas, because each checker and each key may report the same one. Unlisted
  // anomalies do not name their replica, so the count may be a lower bound.
  if (kind === 'not-converged' && count > 1) {
    const nodes = examples.flatMap((anomaly) => anomaly.nodes ?? []);
    const title = titleOf(kind, Math.max(1, new Set(nodes).size), acknowledged);
    return nodes.length < count ? `At least ${title}` : title;
  }

  // The title of `stale-read` counts keys, because registers report that anomaly once per key. The
  // log checker instead reports every stale read of a log's last position (`end`), so it needs the
  // title of `stale`, which counts reads.
  const isOfLog = kind === 'stale-read' && examples.some(({ details }) => 'end' in recordOf(details));
  const marks = kindsOfReads.includes(kind) ? all.marks(kind) : [];
  const repeatCount = marks.length - new Set(marks).size;
  return titleOf(isOfLog ? 'stale' : kind, count - repeatCount, acknowledged);
}

function titleOf(kind: string, count: number, acknowledged: number): string {
  if (kind === 'lost' && count <= acknowledged) {
    const verb = count === 1 ? 'was' : 'were';
    return `${formatCount(count)} of ${plural(acknowledged, 'acknowledged write')} ${verb} lost`;
  }
  if (kind === 'no-recovery') {
    return 'The system did not recover after the faults were healed';
  }
  // This title has no count, because one violation can make every later read of a session an
  // anomaly.
  if (familyOf(kind) === 'sessions') {
    return `A session guarantee was violated (${kind})`;
  }
  if (isProtocolRule(kind)) {
    return violationTitle(kind);
  }
  const isCycle = ['G0', 'G1c', 'G2', 'G-'].some((prefix) => kind.startsWith(prefix));
  if (isCycle) {
    return `${plural(count, 'cycle')} of transactions (${kind})`;
  }
  const title = Object.hasOwn(titles, kind) ? titles[kind] : undefined;
  const [one, several] = title ?? [`${kind} anomaly`, `${kind} anomalies`];
  return plural(count, one, several);
}

/**
 * Names the other kinds of anomalies in a finding, such as `390 stale reads`. Returns
 * null if there are none.
 */
export function describeRelated({ related }: Finding): string | null {
  if (related === undefined) {
    return null;
  }
  return Object.entries(related)
    .map(([kind, count]) =>
      isProtocolRule(kind) ? `${plural(count, 'violation')} of ${describeRule(kind)}` : countAnomalies(kind, count),
    )
    .join(', ');
}
