// Measures which *rare states* a simulated run reaches. A rare state is a situation, such as a
// split vote, and not a value of the protocol's `State`. Three tables list them by how they are
// detected: `stepStates` after a protocol step, `restartStates` at a restart, and `otherStates` by
// special cases in `StateCoverage`.

import type { NoticeCode } from '../../raft/notices.ts';
import { isJoint, latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Event } from '../../raft/protocol/events.ts';
import type { Entry, NodeId } from '../../raft/protocol/messages.ts';
import { hasWriteBacklog } from '../../raft/protocol/requests.ts';
import type { Leader, Role, State } from '../../raft/protocol/state.ts';
import { installsSnapshot } from '../../raft-rules/monitors/observed-step.ts';

/** A single step taken by a node, along with the latest state of every node. */
export interface NodeStep {
  readonly node: NodeId;
  readonly before: State;
  readonly after: State;
  readonly nodes: ReadonlyMap<NodeId, State>;
}

type IsReached = (step: NodeStep) => boolean;

/** Returns a test of whether the node is leader after a step, and `predicate` holds. */
function onLeader(predicate: (leader: Leader, config: State['config']) => boolean): IsReached {
  return ({ after }) => after.role.name === 'leader' && predicate(after.role, after.config);
}

/**
 * Situations, such as a split vote, that have exposed bugs in Raft implementations but that many
 * runs never reach. A run can find such a bug only if it reaches the situation, so a swarm counts
 * the runs that reach each one.
 *
 * The predicates are grouped by a part of the node's state, such as `log` or `termAndRole` (term
 * and role name). A group is evaluated only after a step that changed that part.
 */
const stepStates = {
  termAndRole: {
    'split vote: a candidate starts another election': ({ before, after }) =>
      before.role.name === 'candidate' && after.role.name !== 'leader' && after.term > before.term,
    'a leader steps down after losing quorum': ({ node, before, after }) =>
      before.role.name === 'leader' &&
      after.role.name === 'follower' &&
      after.term === before.term &&
      // Excludes a leader that steps down because it has removed itself from the cluster.
      isMember(node, before),
    'a leader sees a higher term': ({ before, after }) => before.role.name === 'leader' && after.term > before.term,
    'a leader is elected during a membership change': (step) =>
      isElected(step) && isJoint(latestConfiguration(step.after)),
    'the leader changes during a snapshot transfer': ({ before, after }) =>
      receivedBytes(before.role) > 0 && receivedBytes(after.role) > 0 && after.term > before.term,
  },

  role: {
    'a leader removes itself': ({ node, after }) => after.role.name === 'leader' && !isMember(node, after),
    'a leader transfers leadership': ({ before, after }) =>
      asLeader(after)?.transfer?.timeoutNowSent === true && !asLeader(before)?.transfer?.timeoutNowSent,
    'new members catch up in several rounds': onLeader(({ change }) => change !== null && change.rounds > 1),
    'a leader serves reads under a lease': onLeader(({ leaseUntilMs }) => leaseUntilMs !== null && leaseUntilMs > 0),
    'a leader reaches the in-flight message limit': onLeader(({ progress }, { maxInflightMessages }) =>
      progress.some(({ mode }) => mode.name === 'replicate' && mode.inflight >= maxInflightMessages),
    ),
    'a leader reaches the uncommitted bytes limit': ({ after }) => asLeader(after) !== null && hasWriteBacklog(after),
    'a leader holds back entries for a follower that applies slowly': onLeader(({ progress }) =>
      progress.some(({ applyLag }) => applyLag?.isFull),
    ),
    // Detected on the leader, which lowers the follower's next index to probe for a matching entry.
    'a follower rejects entries because its log conflicts': ({ before, after }) => {
      const previous = asLeader(before)?.progress;
      const current = asLeader(after)?.progress;
      // `progress` has one item per member, in configuration order, so items are comparable only if
      // the configuration is unchanged.
      if (
        previous === undefined ||
        current === undefined ||
        latestConfiguration(before) !== latestConfiguration(after)
      ) {
        return false;
      }
      return current.some(({ next, mode }, index) => mode.name === 'probe' && next < previous[index]!.next);
    },
    'a follower receives a snapshot in several chunks': ({ before, after }) => {
      const previous = receivedBytes(before.role);
      const current = receivedBytes(after.role);
      return previous > 0 && current > previous;
    },
  },

  log: {
    'uncommitted entries are overwritten': (step) => overwrittenEntries(step).length > 0,
    'an uncommitted configuration is overwritten': (step) =>
      overwrittenEntries(step).some(({ entry }) => entry.kind === 'configuration'),
    'an entry that a majority holds is overwritten (figure 8 of the Raft paper)': (step) =>
      overwrittenEntries(step).some(({ entry, index }) => isHeldByMajority(step, entry, index)),
    'a follower installs a snapshot': (step) => isRestored(step),
    'a follower installs a snapshot during a membership change': (step) =>
      isRestored(step) && [...step.nodes.values()].some((state) => isJoint(latestConfiguration(state))),
  },

  waitingReads: {
    'a read waits for its node to reach the read index': ({ after }) => after.waitingReads.length > 0,
  },

  applied: {
    'a client session is open': ({ after }) => after.applied.sessions.length > 0,
    // A new session has appeared without the list growing, so it has replaced another.
    'a session is evicted at the session limit': ({ before, after }) => {
      const previous = before.applied.sessions;
      const current = after.applied.sessions;
      return previous.length === current.length && previous.at(-1)?.id !== current.at(-1)?.id;
    },
  },
} as const satisfies Readonly<Record<string, Readonly<Record<string, IsReached>>>>;

type StatePart = keyof typeof stepStates;

/** The name of a rare state, which doubles as its display text. */
export type RareState =
  | { [P in StatePart]: keyof (typeof stepStates)[P] }[StatePart]
  | keyof typeof restartStates
  | (typeof otherStates)[keyof typeof otherStates];

/**
 * Rare states that are detected when a node restarts. Each predicate compares the node's last state
 * before it went down with the state recovered from disk.
 */
const restartStates = {
  'a crash loses unsynced log entries': (last: State, recovered: State) => recovered.log.last < last.log.last,
  'a node restarts from a snapshot': (_: State, recovered: State) => recovered.logStart.index > 0,
  // The node went down after storing a snapshot from the leader, but before it had durably reset
  // its log to start after that snapshot.
  'a node crashes while installing a snapshot': ({ log, logStart, unsynced }: State) =>
    logStart.index > 0 && log.last === logStart.index && unsynced.length > 0,
} as const;

/**
 * Rare states that are detected from a node's files, its notices (messages for the operator) and
 * received messages.
 */
const otherStates = {
  fullSegment: 'a log segment is full',
  tornWrite: 'a node drops a torn write when it starts',
  afterTornWrite: 'a node that dropped a torn write appends entries and restarts again',
  logRead: 'a leader reads entries from disk for a follower',
  earlierTerm: 'a re-elected leader receives a response from its earlier term',
} as const;

export const allRareStates = [
  ...Object.values(stepStates).flatMap((states) => Object.keys(states)),
  ...Object.keys(restartStates),
  ...Object.values(otherStates),
] as readonly RareState[];

/** Records which rare states the nodes of a simulated cluster reach. */
export class StateCoverage {
  readonly #reached = new Set<RareState>();
  /**
   * For each node that discarded a torn write at startup, its last log index after recovery. The
   * value is `recovering` from the notice of the torn write until `onRestart` learns that index.
   */
  readonly #tornWriteIndexes = new Map<NodeId, number | 'recovering'>();
  /** The `stepStates` that no node has reached yet. */
  readonly #unreached = Object.entries(stepStates).map(([part, states]) => ({
    part: part as StatePart,
    states: new Map(Object.entries<IsReached>(states) as [RareState, IsReached][]),
  }));

  /**
   * Returns the rare states reached so far, in `allRareStates` order. Pass true for
   * `hasFullSegment` if any node has a full log file.
   */
  states(hasFullSegment: boolean): readonly RareState[] {
    return allRareStates.filter(
      (state) => this.#reached.has(state) || (state === otherStates.fullSegment && hasFullSegment),
    );
  }

  /**
   * Records the rare states detected when a node restarts. `last` is the node's state before it
   * went down, and `recovered` is the state recovered from disk.
   */
  onRestart(node: NodeId, last: State, recovered: State): void {
    const tornIndex = this.#tornWriteIndexes.get(node);
    if (tornIndex === 'recovering') {
      this.#tornWriteIndexes.set(node, recovered.log.last);
    } else if (tornIndex !== undefined && last.durableIndex > tornIndex) {
      this.#reached.add(otherStates.afterTornWrite);
    }
    for (const [name, isReached] of Object.entries(restartStates)) {
      if (isReached(last, recovered)) {
        this.#reached.add(name as keyof typeof restartStates);
      }
    }
  }

  onNotice(node: NodeId, code: NoticeCode): void {
    if (code !== 'torn-write') {
      return;
    }
    this.#reached.add(otherStates.tornWrite);
    this.#tornWriteIndexes.getOrInsert(node, 'recovering');
  }

  /**
   * Detects two rare states on a leader: it reads entries from disk, or a follower rejects a
   * request that the same leader sent in an earlier term. Such a rejection carries the current
   * term, and is marked by a `prevLogIndex` of 0.
   */
  onReceive({ role, term }: State, events: readonly Event[]): void {
    if (role.name !== 'leader') {
      return;
    }
    for (const event of events) {
      if (event.type === 'log-read' && event.slice !== null) {
        this.#reached.add(otherStates.logRead);
      }
      if (event.type !== 'receive' || event.message.kind !== 'append-rejected') {
        continue;
      }
      if (event.message.term === term && event.message.prevLogIndex === 0) {
        this.#reached.add(otherStates.earlierTerm);
      }
    }
  }

  onStep(node: NodeId, before: State, after: State, nodes: ReadonlyMap<NodeId, State>): void {
    const step = { node, before, after, nodes };
    for (const { part, states } of this.#unreached) {
      if (states.size === 0 || !isChanged(part, before, after)) {
        continue;
      }
      for (const [name, isReached] of states) {
        if (!isReached(step)) {
          continue;
        }
        this.#reached.add(name);
        states.delete(name);
      }
    }
  }
}

function isChanged(part: StatePart, before: State, after: State): boolean {
  if (part === 'termAndRole') {
    return after.term !== before.term || after.role.name !== before.role.name;
  }
  return after[part] !== before[part];
}

function asLeader({ role }: State): Leader | null {
  return role.name === 'leader' ? role : null;
}

function isMember(node: NodeId, state: State): boolean {
  return latestConfiguration(state).some(({ id }) => id === node);
}

function isElected({ before, after }: NodeStep): boolean {
  return after.role.name === 'leader' && before.role.name !== 'leader';
}

/** Whether the step replaced the node's entire log with a snapshot from another node. */
function isRestored({ before, after }: NodeStep): boolean {
  return after.logStart.index > before.log.last && before.log.last > 0;
}

/** How much of a snapshot the node has received so far, or 0 if it is receiving none. */
function receivedBytes(role: Role): number {
  return role.name === 'follower' || role.name === 'pre-candidate' ? (role.receiving?.received ?? 0) : 0;
}

/**
 * The uncommitted entries that the step dropped or replaced, other than by installing a snapshot.
 */
export function overwrittenEntries({
  before,
  after,
}: Pick<NodeStep, 'before' | 'after'>): readonly { readonly entry: Entry; readonly index: number }[] {
  if (after.log === before.log || installsSnapshot(before, after)) {
    return [];
  }
  const overwritten: { entry: Entry; index: number }[] = [];
  const firstUncommitted = Math.max(before.commitIndex + 1, before.log.first);
  for (let index = before.log.last; index >= firstUncommitted; index--) {
    const entry = before.log.get(index);
    if (index <= after.log.last && after.log.get(index) === entry) {
      break;
    }
    overwritten.push({ entry, index });
  }
  return overwritten;
}

/** Whether more than half of the nodes had the entry before the step. */
function isHeldByMajority({ node, nodes }: NodeStep, { term }: Entry, index: number): boolean {
  const others = [...nodes].filter(
    ([id, { log }]) => id !== node && index >= log.first && index <= log.last && log.get(index).term === term,
  );
  return 2 * (others.length + 1) > nodes.size;
}
