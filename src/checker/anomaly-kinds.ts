// The table of the kinds of anomalies: how each is grouped, identified across runs, and worded.
//
// To add a kind, report it from a checker, and give it a row in `rows`. A row lists only what
// differs from `defaultRow`. A kind without a row, such as that of a user's invariant, gets the
// defaults. A user's kind with a built-in name is renamed first, by `userKind`.

import { plural } from '../base/format.ts';

/** A set of kinds that are symptoms of one defect, and so form one finding. */
export type Family =
  'loss' | 'order' | 'staleness' | 'non-convergence' | 'isolation' | 'sessions' | 'crash' | 'liveness' | 'protocol';

/**
 * The classes of anomalies, the most severe first. A violation of `safety` is wrong however long
 * one waits, and so is a `crash` or an error. One of `liveness` is service that the system owed and
 * did not give (`health/liveness.ts`), which mostly depends on a timeout.
 */
export const severities = ['safety', 'crash', 'liveness'] as const;
export type Severity = (typeof severities)[number];

/**
 * The severity of each category, unless a kind has its own. A category says how
 * `controller/signature.ts` identifies an anomaly across runs.
 */
const severityByCategory = {
  /** A wrong result that clients saw, identified by its family and the workload. */
  result: 'safety',
  /** A violation of one of Raft's safety rules, identified by the rule. */
  rule: 'safety',
  /** The exit of a process, identified by its stack or else its last output. */
  crash: 'crash',
  /** A forbidden line in a node's log, identified by its stack or else its text. */
  log: 'crash',
  /** A failed request, identified by its error. */
  error: 'crash',
  /** Work that never ended, identified by the request. */
  hang: 'liveness',
  /** A shutdown that was not graceful, identified by its kind. */
  shutdown: 'liveness',
  /** A lack of progress. It has a signature only if no rule, crash or hang explains it. */
  stall: 'liveness',
} as const;

export type Category = keyof typeof severityByCategory;

interface AnomalyKind {
  /** Without a family, the kind forms a finding of its own. */
  readonly family?: Family;
  readonly category: Category;
  readonly severity?: Severity;
  /** Words the headline of a finding, such as `3 reads were stale`. */
  readonly title: (count: number, kind: string) => string;
  /** The title if the anomalies are at positions of an ordered log, and so count other things. */
  readonly logTitle?: (count: number, kind: string) => string;
  /** Replaces the kind's name after a number, where it would be unclear, as in `3 realtime`. */
  readonly noun?: readonly [one: string, several?: string];
  /** Explains the kind to readers who do not know the term. */
  readonly description?: string | undefined;
  /** The description if the anomaly is at a position of an ordered log. */
  readonly logDescription?: string;
  /** The guarantee of a broadcast that is violated, if it is not the total order itself. */
  readonly guarantee?: 'linearizability' | 'convergence';
  /** Set if the title counts operations, each of which may have several of these anomalies. */
  readonly countsOperations?: true;
  /** Set if the system's state shows it, whatever the workload. Its signature then names none. */
  readonly isOfState?: true;
  /** What a rule of Raft demands. `ProtocolRule` has the full definitions. */
  readonly demand?: string;
  /** Set for a rule about the nodes' internal state, as opposed to what their callers observe. */
  readonly isInternal?: true;
  /**
   * For a rule that only simulations check in full: the families or kinds by which clients notice a
   * violation. The first that the run has, or else the first, gives the signature, as it would in
   * containers.
   */
  readonly symptoms?: readonly string[];
}

type Rows = Readonly<Record<string, Partial<AnomalyKind>>>;
type Title = AnomalyKind['title'];

const defaultRow: AnomalyKind = {
  category: 'result',
  title: (count, kind) => plural(count, `${kind} anomaly`, `${kind} anomalies`),
};

function counted(one: string, several: string): Title {
  return (count) => plural(count, one, several);
}

/** It is for checkers that report one anomaly for a whole group of the things that it counts. */
function atLeast(one: string, several: string): Title {
  return (count) => `At least ${plural(count, one, several)}`;
}

/** The search finds one cycle of a kind in each strongly connected component. */
const cycleTitle: Title = (count, kind) => `At least ${plural(count, 'cycle')} of transactions (${kind})`;
/** It has no count, because one violation can make every later read of a session an anomaly. */
const sessionTitle: Title = (_, kind) => `A session guarantee was violated (${kind})`;
const ruleTitle: Title = (_, kind) => `A Raft invariant was violated (${kind}): ${anomalyKind(kind).demand}`;

/** Within a family, the kind that best explains the others comes first, and names the finding. */
const rows: Rows = {
  'not-resumed': { family: 'loss', title: counted('stall outlasted the faults', 'stalls outlasted the faults') },
  lost: {
    family: 'loss',
    title: counted('write was lost', 'writes were lost'),
    noun: ['lost write'],
    logDescription: 'a write was acknowledged, but readers do not find it in its place in the log',
  },
  vanished: {
    family: 'loss',
    title: counted('element was read and then vanished', 'elements were read and then vanished'),
  },
  'torn-transaction': {
    family: 'loss',
    title: counted('transaction was committed in part', 'transactions were committed in part'),
    logDescription: 'a transaction committed, but one of its records is not in the log',
  },

  'split-brain': {
    family: 'order',
    title: counted('part of the log differs between nodes', 'parts of the log differ between nodes'),
    noun: ["conflict between nodes' logs", "conflicts between nodes' logs"],
    logDescription: 'two responses have different entries in the same place in the log',
  },
  'inconsistent-offsets': {
    family: 'order',
    title: counted('part of the log differs between responses', 'parts of the log differ between responses'),
    logDescription: 'two responses have different records at the same offset',
  },
  'wrong-ack': {
    family: 'order',
    title: counted('acknowledgement was wrong', 'acknowledgements were wrong'),
    noun: ['wrong acknowledgement'],
    countsOperations: true,
    logDescription: 'an acknowledgement names the wrong entry, or the wrong place in the log',
  },
  realtime: {
    family: 'order',
    title: counted('write was ordered before an earlier one', 'writes were ordered before earlier ones'),
    noun: ['write out of real-time order', 'writes out of real-time order'],
    logDescription: 'a write got a place that the log had already reached before the write began',
  },
  'nonmonotonic-send': {
    family: 'order',
    title: counted('record got too low an offset', 'records got too low an offset'),
    logDescription: 'a record got an offset that the log had already reached before it was sent',
  },
  'int-nonmonotonic-send': {
    family: 'order',
    title: counted('send was reordered within its transaction', 'sends were reordered within their transactions'),
    logDescription: 'the records of a transaction are not in the order in which it sent them',
  },
  'fractured-revision': {
    family: 'order',
    title: counted('revision was delivered in part', 'revisions were delivered in part'),
    logDescription: 'one response had only some of the events of an atomic update',
  },
  gap: {
    family: 'order',
    // It has no count, because an anomaly may stand for many reads, or for a hole that none saw.
    title: () => 'A part of the log was skipped',
    logDescription: 'a part of the log was passed over without being delivered',
  },
  'poll-skip': {
    family: 'order',
    title: atLeast('poll skipped records', 'polls skipped records'),
    logDescription: 'a consumer passed over a record without polling it',
    countsOperations: true,
  },
  'went-back': {
    family: 'order',
    title: counted('read went back in the log', 'reads went back in the log'),
    noun: ['step back by a reader', 'steps back by readers'],
    logDescription: 'a reader returned to a part of the log that it had already passed',
    countsOperations: true,
  },
  'nonmonotonic-poll': {
    family: 'order',
    title: counted('poll went back in the log', 'polls went back in the log'),
    logDescription: 'a consumer returned to an offset that it had already passed',
    countsOperations: true,
  },

  'stale-read': {
    family: 'staleness',
    title: counted('key had a stale read', 'keys had stale reads'),
    logTitle: counted('read was stale', 'reads were stale'),
    noun: ['stale read'],
    description: 'a read returned a value that had already been overwritten',
    logDescription: 'a read found the log shorter than it was before the read began',
    guarantee: 'linearizability',
  },
  stale: { family: 'staleness', title: counted('read was stale', 'reads were stale'), countsOperations: true },
  nonlinearizable: {
    family: 'staleness',
    title: counted('key is not linearizable', 'keys are not linearizable'),
    description: 'no order of the operations explains what they returned',
  },

  // This is separate from `staleness`: lag does not explain a stale read, because a replica that is
  // behind must not serve linearizable reads at all.
  'not-converged': {
    family: 'non-convergence',
    severity: 'liveness',
    title: counted('replica did not converge', 'replicas did not converge'),
    noun: ['failure to catch up', 'failures to catch up'],
    logDescription: 'a reader had time to catch up, but still lacks the end of the log',
    guarantee: 'convergence',
  },

  'incompatible-order': {
    family: 'isolation',
    title: counted('read saw an incompatible order', 'reads saw an incompatible order'),
  },
  'cyclic-versions': { family: 'isolation' },
  G1a: {
    family: 'isolation',
    title: counted('read saw the write of a failed transaction (G1a)', 'reads saw writes of failed transactions (G1a)'),
    logTitle: counted('record of a failed send was polled (G1a)', 'records of failed sends were polled (G1a)'),
    description: 'aborted read: a transaction saw the write of one that failed',
    logDescription: 'aborted read: a consumer polled a record whose send or transaction had definitely failed',
  },
  'dirty-update': { family: 'isolation' },
  G1b: {
    family: 'isolation',
    title: counted('read saw an intermediate write (G1b)', 'reads saw intermediate writes (G1b)'),
    description: 'intermediate read: a transaction saw a write that the writing transaction later overwrote',
  },
  'precommitted-read': {
    family: 'isolation',
    title: counted('transaction was read before it committed', 'transactions were read before they committed'),
    logDescription: 'a consumer polled a record of a transaction that was still open',
  },
  G0: {
    family: 'isolation',
    title: cycleTitle,
    description: 'dirty write: transactions overwrote each other’s writes in different orders',
  },
  G1c: {
    family: 'isolation',
    title: cycleTitle,
    description: 'circular information flow: transactions saw each other’s writes, so none can have come first',
    logDescription:
      'circular information flow: transactions polled each other’s records, so none can have committed first',
  },
  'lost-update': {
    family: 'isolation',
    title: atLeast('update was overwritten unseen (lost update)', 'updates were overwritten unseen (lost update)'),
    description: 'several transactions read the same version and overwrote it, so all but one update is lost',
  },
  'G-cursor': { family: 'isolation', title: cycleTitle },
  'G-single': {
    family: 'isolation',
    title: cycleTitle,
    description: 'read skew, or a stale read: a transaction missed a write, though it is ordered after that write',
  },
  'G-nonadjacent': {
    family: 'isolation',
    title: cycleTitle,
    description: 'a dependency cycle has several read-write anti-dependencies, no two of them adjacent',
  },
  'G2-item': {
    family: 'isolation',
    title: cycleTitle,
    description: 'write skew: transactions missed each other’s writes, so none can have come first',
  },
  'G-single-predicate': {
    family: 'isolation',
    title: cycleTitle,
    description: 'phantom: a predicate read missed a change of its rows, though it is ordered after that change',
  },
  'G-nonadjacent-predicate': {
    family: 'isolation',
    title: cycleTitle,
    description: 'phantom: a cycle has several anti-dependencies, no two adjacent, and a predicate read causes one',
  },
  G2: {
    family: 'isolation',
    title: cycleTitle,
    description: 'write skew by a phantom: a predicate read missed a change of its rows, and no order explains that',
  },
  'missing-row': {
    family: 'isolation',
    title: counted('row was missing from a result', 'rows were missing from results'),
    description: 'a predicate read lacks a row that matched in every version',
  },
  'non-matching-row': {
    family: 'isolation',
    title: counted('result had a row that does not match', 'results had rows that do not match'),
  },
  'wrong-count': {
    family: 'isolation',
    title: counted('count of rows was impossible', 'counts of rows were impossible'),
  },
  internal: { family: 'isolation', description: 'a transaction did not see what it had itself read or written before' },
  'fractured-read': { family: 'isolation' },
  'causality-violation': { family: 'isolation' },
  'long-fork': { family: 'isolation' },
  'fractured-read-predicate': {
    family: 'isolation',
    description: 'phantom: a transaction saw one write of another, while its predicate read missed a second',
  },
  'causality-violation-predicate': { family: 'isolation' },
  'long-fork-predicate': { family: 'isolation' },

  'read-your-writes': { family: 'sessions', title: sessionTitle },
  'missing-your-writes': { family: 'sessions', title: sessionTitle },
  'monotonic-reads': { family: 'sessions', title: sessionTitle },
  'non-monotonic-reads': { family: 'sessions', title: sessionTitle },
  'monotonic-writes': { family: 'sessions', title: sessionTitle },
  'non-monotonic-writes': { family: 'sessions', title: sessionTitle },
  'writes-follow-reads': { family: 'sessions', title: sessionTitle },
  'missing-read-write-dependency': { family: 'sessions', title: sessionTitle },

  'node-crash': { family: 'crash', category: 'crash', title: counted('node crashed', 'nodes crashed') },
  crash: { family: 'crash' },
  assertion: { family: 'crash' },
  'out-of-memory': { family: 'crash' },
  'memory-error': { family: 'crash' },
  // These rows only reserve the names, which `categoryOf` takes for lines in a log.
  corruption: {},
  'failing-line': {},
  'logged-error': { title: counted('programming error was logged', 'programming errors were logged') },

  'no-leader': { family: 'liveness', category: 'stall', title: () => 'The cluster never elected a leader' },
  'no-recovery': {
    family: 'liveness',
    category: 'stall',
    title: () => 'The system failed, and did not recover in time',
  },
  'no-progress': {
    family: 'liveness',
    category: 'stall',
    title: counted(
      'period had no progress despite a healthy majority',
      'periods had no progress despite a healthy majority',
    ),
  },
  'unexplained-timeout': {
    family: 'liveness',
    category: 'stall',
    title: counted('request timed out, and no fault excuses it', 'requests timed out, and no fault excuses them'),
  },

  'unexplained-error': {
    category: 'error',
    title: counted('request failed, and no fault excuses it', 'requests failed, and no fault excuses them'),
  },
  hang: { category: 'hang', title: counted('request or job never ended', 'requests or jobs never ended') },
  'dropped-request': {
    category: 'shutdown',
    severity: 'crash',
    title: counted('request was dropped in a graceful shutdown', 'requests were dropped in graceful shutdowns'),
    countsOperations: true,
  },
  'shutdown-timeout': {
    category: 'shutdown',
    title: counted('graceful shutdown did not end in time', 'graceful shutdowns did not end in time'),
  },
  duplicated: {
    title: counted('duplicate was found', 'duplicates were found'),
    logDescription: 'one write was delivered twice',
  },
  'failed-but-delivered': {
    title: counted('failed write was delivered', 'failed writes were delivered'),
    logDescription: 'a reader got an entry although its write had definitely failed',
  },
  'false-compaction': {
    title: counted('watch was wrongly cancelled as compacted', 'watches were wrongly cancelled as compacted'),
    logDescription: 'a watch was cancelled, although the revisions that it needed had not been compacted',
  },
  'stale-version': {
    title: counted('operation returned too low a version', 'operations returned too low a version'),
    description: 'a version went back, or a write did not get a new one',
  },
  'stale-token': {
    title: counted('fencing token did not increase', 'fencing tokens did not increase'),
    description: 'a lock was granted with a token that cannot fence off an earlier holder',
  },
  'thin-air-read': {
    title: counted('key returned a value that nobody had written', 'keys returned values that nobody had written'),
    description: 'a read returned a value that no write can have stored by then',
  },
  oversold: { title: counted('item was oversold', 'items were oversold') },
  'negative-balance': { title: counted('read had a negative balance', 'reads had a negative balance') },
  diverged: { title: () => 'The replicas diverged', isOfState: true },
  'two-leaders': { title: () => 'Two nodes led the same term', isOfState: true },
  'members-differ': { category: 'stall', title: () => 'The nodes disagree on the members' },
  'final-check': { title: counted('final check failed', 'final checks failed'), isOfState: true },
  'corrupt-result': { title: counted('operation returned corrupt data', 'operations returned corrupt data') },
  'wrong-total': { title: counted('read had a wrong total', 'reads had a wrong total') },
  'wrong-balance': { title: counted('read had wrong balances', 'reads had wrong balances') },
  'out-of-bounds': { title: counted('read returned an impossible count', 'reads returned impossible counts') },
  'G-monotonic': { title: cycleTitle },
  'G-update': { title: cycleTitle },
  'future-read': { description: 'a transaction read one of its own writes before making it' },
  phantom: { logDescription: 'a reader got an entry that nobody had written, or that it had not asked for' },
};

const safetyRule = { family: 'protocol', category: 'rule', title: ruleTitle } as const;
const internalRule = { ...safetyRule, isInternal: true } as const;
/** An internal rule whose violation only causes delays. */
const delayRule = { ...internalRule, category: 'stall' } as const;
const livenessRule = { family: 'liveness', category: 'stall', title: ruleTitle } as const;

/** The rest of the table: Raft's invariants. They stand apart so that their names form a type. */
export const ruleRows = {
  'election-safety': { ...internalRule, demand: 'a term must have at most one leader' },
  'one-vote': { ...internalRule, demand: 'a node must vote only once in a term' },
  'election-restriction': { ...internalRule, demand: 'a candidate with an older log must get no vote' },
  'vote-majority': { ...internalRule, demand: 'a leader must have the votes of a majority' },
  'leader-append-only': { ...internalRule, demand: 'a leader must not remove its own entries' },
  'leader-completeness': { ...internalRule, demand: 'a leader must have all committed entries' },
  'log-matching': { ...internalRule, demand: 'logs that share an entry must agree up to it' },
  'commit-majority': { ...internalRule, demand: 'a majority must store each committed entry' },
  'commit-term': { ...internalRule, demand: 'a leader must not commit older terms by counting replicas' },
  'state-machine-safety': { ...internalRule, demand: 'a committed entry must never change or vanish' },
  'follower-progress': { ...internalRule, demand: 'a follower must have the entries that its leader counts on' },
  'durable-vote': { ...internalRule, demand: 'the term and the vote must survive a restart' },
  'durable-log': { ...internalRule, demand: 'stored entries must survive a restart' },
  snapshot: { ...internalRule, demand: 'a snapshot must match the log that it replaces' },
  'current-term': { ...internalRule, demand: 'a node must adopt newer terms and ignore older ones' },
  'one-change': { ...internalRule, demand: 'membership changes must take effect one at a time' },
  'election-timer': { ...delayRule, demand: 'the election timer must restart and fire as Raft prescribes' },
  'spurious-rejection': { ...delayRule, demand: 'a node must not reject votes or entries without cause' },

  'fresh-read': { ...safetyRule, symptoms: ['staleness'], demand: 'a read must see all earlier commits' },
  'current-leader': { ...safetyRule, symptoms: ['staleness'], demand: 'a deposed leader must not serve reads' },
  'same-delivery': { ...safetyRule, demand: 'all nodes must apply the same messages' },
  'delivered-once': {
    ...safetyRule,
    symptoms: ['duplicated', 'order'],
    demand: "a session's messages must be applied once, in order",
  },
  'premature-ack': {
    ...safetyRule,
    symptoms: ['loss', 'failed-but-delivered'],
    demand: 'an acknowledged write must be committed, and a refused one must not be',
  },
  application: { ...safetyRule, demand: 'a node must keep its contract with its application' },
  'late-request': { ...safetyRule, demand: 'a request that has failed must not be sent' },
  'membership-change': { ...safetyRule, demand: 'membership changes must be safe' },
  'same-members': { ...safetyRule, category: 'stall', demand: 'nodes that have caught up must agree on the members' },

  stalled: { ...livenessRule, demand: 'healthy nodes must make progress' },
  'stuck-request': { ...livenessRule, demand: 'every request must get a response' },
  'spurious-election': { ...livenessRule, demand: 'a healthy cluster must keep its leader' },
  'spurious-error': { ...livenessRule, demand: 'a request must not fail without cause' },
  'bounded-resources': { ...livenessRule, demand: 'logs and queues must not grow without limit' },
  'catch-up': { ...livenessRule, demand: 'one snapshot must be enough for a follower to catch up' },
  'true-status': { ...livenessRule, severity: 'safety', demand: "a node's status and metrics must be true" },
  handover: { ...livenessRule, demand: 'a leader that cannot go on must hand over, after its job' },
} satisfies Rows;

/** A transaction anomaly has a variant for each further order that it needs: `G1c-realtime`. */
const scopeDescriptions = {
  process: 'taking per-process order into account',
  realtime: 'taking real-time order into account',
};

interface RankedKind extends AnomalyKind {
  /** The position of the kind's row in the table. */
  readonly rank: number;
}

const table = new Map<string, RankedKind>();
for (const [rank, [kind, given]] of Object.entries<Rows[string]>({ ...rows, ...ruleRows }).entries()) {
  const row = { ...defaultRow, ...given, rank };
  table.set(kind, row);
  for (const [scope, note] of row.family === 'isolation' ? Object.entries(scopeDescriptions) : []) {
    table.set(`${kind}-${scope}`, { ...row, description: row.description && `${row.description}; ${note}` });
  }
}

/** Returns the row of a kind of anomaly, or the default row if it has none. */
export function anomalyKind(kind: string): RankedKind {
  return table.get(kind) ?? { ...defaultRow, rank: table.size };
}

/** A family's name stands for its kinds in signatures. */
const families: ReadonlySet<string | undefined> = new Set(Array.from(table.values(), ({ family }) => family));

/** Sets a user's name apart from a built-in one that is spelled the same. */
export function asUserDefined(name: string): string {
  return `user-defined-${name}`;
}

/**
 * Returns the kind under which a user's invariant reports a violation. Everything that reads an
 * anomaly goes by its kind, so a built-in name would lend it a title, a severity and a signature.
 */
export function userKind(name: string): string {
  return table.has(name) || families.has(name) ? asUserDefined(name) : name;
}

/** Returns the class of a kind of anomaly. `category` is from `categoryOf`. */
export function severityOf(kind: string, category: Category): Severity {
  const row = anomalyKind(kind);
  return (category === row.category ? row.severity : undefined) ?? severityByCategory[category];
}

/** A line in a log may have any kind, because users name their own patterns. */
export function categoryOf(kind: string, logged: readonly { readonly kind: string }[] = []): Category {
  return logged.some((line) => line.kind === kind) ? 'log' : anomalyKind(kind).category;
}

/** Counts the anomalies of one kind, as in `2 duplicated` or `3 stale reads`. */
export function countAnomalies(kind: string, count: number): string {
  const [one, several] = anomalyKind(kind).noun ?? [kind, kind];
  return plural(count, one, several);
}
