// The properties of the Raft model. They come in three forms:
//
// - `always`: a condition on the nodes, which must hold in every state.
// - `neverViolated`: a rule about the past, which history.ts checks as events happen.
// - `sometimes`: a situation that some node must reach, or else the model's scope is too small to
//   test it.
//
// `history` is not a Jepsen history here. It is the part of the model's state that remembers the
// past, such as each term's leader and the committed entries. `local` is one node's own state.

import type { Entry } from '../../raft/protocol/messages.ts';
import { sameEntry } from '../../raft-rules/entries.ts';
import { checkLeaderCompleteness } from '../../raft-rules/invariants.ts';
import type { ActorProperty, ActorView, SystemView } from '../actors/actor.ts';
import { expectedDeliveries } from './committed.ts';
import { type HistoryProperty, hasAtMostOnceDelivery, type RaftHistory } from './history.ts';
import { isSessionMessage, purposeOf } from './inputs.ts';
import type { PlainState, RaftLocal } from './local-state.ts';
import { hasMonotonicTerms, PlainLog } from './logs.ts';
import type { RaftScope } from './scope.ts';
import { appliesCommitted, snapshotsAreCommitted } from './snapshots.ts';

type View = SystemView<RaftLocal, RaftHistory>;
type RaftProperty = ActorProperty<RaftLocal, RaftHistory>;

/**
 * Returns the properties to check: those from Figure 3 of the Raft paper, the client guarantees,
 * and `sometimes` properties that confirm interesting situations are reached.
 */
export function raftProperties(scope: RaftScope): RaftProperty[] {
  const liveness: RaftProperty[] = [sometimes('Election Liveness', isLeader)];
  if (scope.broadcasts + scope.retries > 0) {
    liveness.push(sometimes('Log Liveness', hasDelivered));
  }

  // raft-lite is another Raft library with a model checker. This mode imitates its smaller model,
  // so that the results of the two can be compared.
  if (scope.compat === 'raft-lite') {
    return [
      ...liveness,
      always('Delivered In Order', ({ nodes }) => nodes.every(deliversInOrder)),
      noAssertionFailure,
      always('Election Safety', hasOneLeaderPerTerm),
      always('State Machine Safety', deliveriesAgree),
    ];
  }

  return [
    ...liveness,
    ...coverageProperties(scope),
    neverViolated('Election Safety'),
    neverViolated('Leader Append-Only'),
    always('Log Matching', logsMatch),
    always('Leader Completeness', leadersAreComplete),
    neverViolated('State Machine Safety'),
    ...onlyIf(hasSnapshots(scope), always('Snapshots Are Committed', snapshotsAreCommitted(scope))),
    neverViolated('Acknowledged Is Committed'),
    ...onlyIf(hasAtMostOnceDelivery(scope), neverViolated('Definite Failures Have No Effect')),
    ...onlyIf(hasAtMostOnceDelivery(scope) || scope.retries > 0, noDuplicates),
    ...onlyIf(scope.reads > 0, neverViolated('Linearizable Reads'), responsesFollowRequests),
    always('Delivered In Order', ({ nodes, history }) =>
      nodes.every((node) => deliversInOrder(node) && appliesCommitted(node, history)),
    ),
    noAssertionFailure,
  ];
}

/**
 * No node has stopped on an invariant violation. This property is always checked. A stopped node
 * does nothing more, so the bug that stopped it could otherwise pass every other property.
 */
const noAssertionFailure = always('No Assertion Failure', ({ nodes }) =>
  nodes.every(({ local }) => local.failure === null),
);

/**
 * Before it serves a read, a leader confirms its leadership with a new, numbered round of
 * heartbeats. No follower may be on record as having answered a round that has not begun yet, or
 * that old response would later confirm a newer read. Showing the stale read itself takes three
 * terms and two reads, which is too deep for a search.
 */
const responsesFollowRequests = always('Responses Follow Requests', ({ nodes }) =>
  nodes.every(({ local: { state } }) => {
    const { role } = state;
    return role.name !== 'leader' || role.progress.every(({ round }) => round <= role.round);
  }),
);

/**
 * A message sent without a session is committed at most once. A message sent in a session may be
 * committed again when the client retries, but each node delivers it at most once.
 */
const noDuplicates = always('No Duplicates', ({ nodes, history }) => {
  // In the model, each message is just a number.
  const deliversOnce = ({ local: { delivered } }: ActorView<RaftLocal>) =>
    delivered.every((number, index) => !isSessionMessage(number) || delivered.indexOf(number) === index);
  return !history.violations.includes('No Duplicates') && nodes.every(deliversOnce);
});

/**
 * Returns properties for the situations that the search should reach within the model's bounds,
 * such as an answered read. If the search never reaches one, the other properties were not tested
 * in that situation.
 */
function coverageProperties(scope: RaftScope): RaftProperty[] {
  const { nodes, members, maxTerm, reads, crashes, recovers, lostWrites, retries, changes, transfers } = scope;
  const restarts = crashes > 0 && recovers;
  return [
    // Expect a log truncation only with at least three members and two terms. A deposed leader's
    // entries are overwritten only if a majority that excludes it elects a new leader.
    ...onlyIf(maxTerm > 1 && members > 2, sometimes('Deposed Leader Overwritten', hasTruncatedLog)),
    ...onlyIf(maxTerm > 1 && (nodes > 1 || restarts), sometimes('Committed Outlives Leader', isLeaderWithOlderCommit)),
    ...onlyIf(restarts && lostWrites, sometimes('Lost Write Recovered', hasLostNoop)),
    ...onlyIf(reads > 0, sometimes('Read Served', hasServedRead)),
    ...onlyIf(retries > 0, sometimes('Retry Committed', hasCommittedRetry)),
    ...onlyIf(hasSnapshots(scope) && nodes > 1, sometimes('Snapshot Installed', hasInstalledSnapshot)),
    ...onlyIf(changes.length > 0, sometimes('Membership Changed', hasCompleted('change'))),
    ...onlyIf(transfers > 0, sometimes('Leadership Transferred', hasCompleted('transfer'))),
  ];
}

function onlyIf(applies: boolean, ...properties: RaftProperty[]): RaftProperty[] {
  return applies ? properties : [];
}

function hasCompleted(kind: 'change' | 'transfer') {
  return (_: unknown, { completed }: RaftHistory) => completed.some((id) => purposeOf(id).kind === kind);
}

/** Whether nodes may take snapshots, or start with committed entries that a snapshot may cover. */
function hasSnapshots({ snapshots, initialCluster }: RaftScope): boolean {
  return snapshots > 0 || (initialCluster !== null && initialCluster.committed.length > 0);
}

function always(name: string, holds: (system: View) => boolean): RaftProperty {
  return { name, expectation: 'always', holds };
}

function sometimes(name: string, holds: (node: ActorView<RaftLocal>, history: RaftHistory) => boolean): RaftProperty {
  return { name, expectation: 'sometimes', holds: ({ nodes, history }) => nodes.some((node) => holds(node, history)) };
}

function neverViolated(property: HistoryProperty): RaftProperty {
  return always(property, ({ history }) => !history.violations.includes(property));
}

function isLeader({ local }: ActorView<RaftLocal>): boolean {
  return local.state.role.name === 'leader';
}

function hasDelivered({ local }: ActorView<RaftLocal>): boolean {
  return local.delivered.length > 0;
}

function deliversInOrder({ local }: ActorView<RaftLocal>): boolean {
  return local.deliveryError === null;
}

/** Whether the node is a leader and holds an entry that was committed in an earlier term. */
function isLeaderWithOlderCommit(node: ActorView<RaftLocal>, { committed }: RaftHistory): boolean {
  const { state } = node.local;
  const first = committed[0];
  return isLeader(node) && first !== undefined && first.term < state.term && containsEntry(state, 1, first.entry);
}

/**
 * Whether the node lost an unsynced write in a crash and has restarted. This is detected by a
 * missing no-op: the node was elected in its current term, so it appended a no-op, yet its log has
 * no entry from that term.
 */
function hasLostNoop({ id, up, local }: ActorView<RaftLocal>, { leaders }: RaftHistory): boolean {
  const { role, term, log, logStart } = local.state;
  if (!up || role.name === 'leader' || logStart.term === term || log.some((entry) => entry.term === term)) {
    return false;
  }
  return leaders.some((leader) => leader.term === term && leader.node === id);
}

function hasTruncatedLog({ local }: ActorView<RaftLocal>): boolean {
  return local.truncated;
}

function hasInstalledSnapshot({ local }: ActorView<RaftLocal>): boolean {
  return local.installed;
}

function hasServedRead(_: unknown, { servedReads }: RaftHistory): boolean {
  return servedReads > 0;
}

/** Whether the session's first message has been committed twice. */
function hasCommittedRetry(_: unknown, { committed }: RaftHistory): boolean {
  return committed.filter(({ entry }) => entry.kind === 'message' && entry.stamp?.sequence === 1).length > 1;
}

/**
 * Whether Raft's Log Matching property holds between every pair of logs, and between each log and
 * the committed entries.
 */
function logsMatch({ nodes, history: { committed } }: View): boolean {
  if (!nodes.every(({ local }) => hasMonotonicTerms(local.state))) {
    return false;
  }
  const logs = nodes.map(({ local }) => new PlainLog(local.state));
  if (committed.length > 0) {
    logs.push(expectedDeliveries(committed).log);
  }
  return logs.every((log, index) => logs.slice(index + 1).every((other) => log.matches(other)));
}

function leadersAreComplete({ nodes, history: { committed } }: View): boolean {
  return nodes.every((node) => {
    if (committed.length === 0 || !isLeader(node)) {
      return true;
    }
    const { state } = node.local;
    const log = new PlainLog(state);
    return committed.every(
      (entry, index) => checkLeaderCompleteness('', state.term, log, index + 1, entry, '') === null,
    );
  });
}

/** As in raft-lite's model: no two nodes are simultaneously leader of the same term. */
function hasOneLeaderPerTerm({ nodes }: View): boolean {
  for (let a = 0; a < nodes.length; a++) {
    for (let b = a + 1; b < nodes.length; b++) {
      const first = nodes[a]!;
      const second = nodes[b]!;
      if (isLeader(first) && isLeader(second) && first.local.state.term === second.local.state.term) {
        return false;
      }
    }
  }
  return true;
}

/** As in raft-lite's model: any two nodes agree on every position that both have delivered. */
function deliveriesAgree({ nodes }: View): boolean {
  let longest = nodes[0]!;
  for (const node of nodes) {
    if (node.local.state.commitIndex > longest.local.state.commitIndex) {
      longest = node;
    }
  }

  const { log } = longest.local.state;
  return nodes.every(({ local: { state } }) => {
    for (let index = 0; index < state.commitIndex; index++) {
      const entry = log[index];
      if (entry === undefined || !containsEntry(state, index + 1, entry)) {
        return false;
      }
    }
    return true;
  });
}

/** Whether the entry is in the log or is covered by a snapshot. */
function containsEntry({ log, logStart }: PlainState, index: number, entry: Entry): boolean {
  return index <= logStart.index || sameEntry(entry, log[index - logStart.index - 1]);
}
