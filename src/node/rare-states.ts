import type { NoticeCode } from '../raft/notices.ts';
import { isJoint, latestConfiguration } from '../raft/protocol/configuration.ts';
import type { Event } from '../raft/protocol/events.ts';
import type { Entry, NodeId } from '../raft/protocol/messages.ts';
import type { Role, State } from '../raft/protocol/state.ts';

/** A single step taken by a node, along with the latest state of every node. */
export interface NodeStep {
  readonly node: NodeId;
  readonly before: State;
  readonly after: State;
  readonly nodes: ReadonlyMap<NodeId, State>;
}

type IsReached = (step: NodeStep) => boolean;

/**
 * Situations, such as a split vote, that have exposed bugs in Raft implementations but that many runs never reach. A run can find such a bug only if
 * it reaches the situation, so a swarm counts the runs that reach each one.
 *
 * The predicates are grouped by a part of the node's state, such as `log` or `office` (term and role name). A group is evaluated only after a step
 * that changed that part.
 */
const rareStates = {
  office: {
    'split vote: a candidate stands again': ({ before, after }) =>
      before.role.name === 'candidate' && after.role.name !== 'leader' && after.term > before.term,
    'a leader steps down because it hears from no quorum': ({ node, before, after }) =>
      before.role.name === 'leader' &&
      after.role.name === 'follower' &&
      after.term === before.term &&
      // Excludes a leader that steps down because it has removed itself from the cluster.
      isMember(node, before),
    'a leader is told of a later term': ({ before, after }) =>
      before.role.name === 'leader' && after.term > before.term,
    'a leader is elected while members change': (step) => isElected(step) && isJoint(latestConfiguration(step.after)),
    'the leader changes while a follower gets a snapshot': ({ before, after }) =>
      receivedBytes(before.role) > 0 && receivedBytes(after.role) > 0 && after.term > before.term,
  },
  role: {
    'a leader removes itself': ({ node, after }) => after.role.name === 'leader' && !isMember(node, after),
    'a leader hands over': ({ before, after }) =>
      leads(after)?.transfer?.told === true && !leads(before)?.transfer?.told,
    'new members catch up in several rounds': ({ after }) => (leads(after)?.change?.rounds ?? 0) > 1,
    'a leader serves reads under a lease': ({ after }) => (leads(after)?.leaseUntilMs ?? 0) > 0,
    'a leader has as many messages under way as it may': ({ after }) =>
      leads(after)?.progress.some(
        ({ mode }) => mode.name === 'replicate' && mode.inflight >= after.config.maxInflightMessages,
      ) === true,
    'a leader takes no more requests because too much is not committed': ({ after }) =>
      (leads(after)?.uncommittedBytes ?? 0) > after.config.maxUncommittedBytes,
    'a follower refuses entries because its log differs': ({ before, after }) => {
      const [was, is] = [leads(before)?.progress, leads(after)?.progress];
      // `progress` has one item per member, in configuration order, so items are comparable only if the configuration is unchanged.
      if (was === undefined || latestConfiguration(before) !== latestConfiguration(after)) return false;
      return is?.some(({ next, mode }, at) => mode.name === 'probe' && next < (was[at]?.next ?? 0)) === true;
    },
    'a follower gets a snapshot in several pieces': ({ before, after }) => {
      const [was, is] = [receivedBytes(before.role), receivedBytes(after.role)];
      return was > 0 && is > was;
    },
  },
  log: {
    'uncommitted entries are overwritten': (step) => overwritten(step).length > 0,
    'an uncommitted configuration is overwritten': (step) =>
      overwritten(step).some(({ entry }) => entry.kind === 'configuration'),
    'an entry that a majority holds is overwritten (figure 8 of the Raft paper)': (step) =>
      overwritten(step).some(({ entry, index }) => isHeldByMajority(step, entry, index)),
    'a follower gets a snapshot': (step) => isRestored(step),
    'a follower gets a snapshot while members change': (step) =>
      isRestored(step) && [...step.nodes.values()].some((state) => isJoint(latestConfiguration(state))),
  },
  waitingReads: {
    'a read waits until its node has delivered enough': ({ after }) => after.waitingReads.length > 0,
  },
  applied: {
    'a session is open': ({ after }) => after.applied.sessions.length > 0,
    'a session is dropped because there are too many': ({ before, after }) => {
      const [was, is] = [before.applied.sessions, after.applied.sessions];
      return was.length === is.length && was.at(-1)?.id !== is.at(-1)?.id;
    },
  },
} as const satisfies Readonly<Record<string, Readonly<Record<string, IsReached>>>>;

type Part = keyof typeof rareStates;

/** The name of a rare state, which doubles as its display text. */
export type RareState =
  | { [P in Part]: keyof (typeof rareStates)[P] }[Part]
  | keyof typeof statesOfLives
  | (typeof otherStates)[keyof typeof otherStates];

/**
 * Rare states that are detected when a node restarts. Each predicate compares the node's last state before it went down with the state recovered from
 * disk.
 */
const statesOfLives = {
  'a crash takes entries from a log': (last: State, now: State) => now.log.last < last.log.last,
  'a node starts again from a snapshot': (_: State, now: State) => now.logStart.index > 0,
  // The node went down after storing a snapshot from the leader, but before it had durably reset its log to start after that snapshot.
  'a node ends before its log goes on from a snapshot of the leader': ({ log, logStart, unsynced }: State) =>
    logStart.index > 0 && log.last === logStart.index && unsynced.length > 0,
} as const;

/** Rare states that are detected from a node's files, notices and received messages. */
const otherStates = {
  fullFile: 'a file of the log is full',
  tornWrite: 'a node drops a torn write when it starts',
  afterTornWrite: 'a node that dropped a torn write appends entries and restarts again',
  earlierTerm: 'a node that leads again gets the response to a message of its earlier term',
} as const;

export const allRareStates = [
  ...Object.values(rareStates).flatMap((states) => Object.keys(states)),
  ...Object.keys(statesOfLives),
  ...Object.values(otherStates),
] as readonly RareState[];

/** Records which rare states the nodes of a simulated cluster reach. */
export class StateCoverage {
  readonly #reached = new Set<RareState>();
  /** For each node that has dropped a torn write, its last index after that start. Null until the first step. */
  readonly #torn = new Map<NodeId, number | null>();
  /** The rare states that no node has reached yet. */
  readonly #wanted = Object.entries(rareStates).map(([part, states]) => ({
    part: part as Part,
    states: new Map(Object.entries<IsReached>(states) as [RareState, IsReached][]),
  }));

  /** Returns the rare states reached so far, in `allRareStates` order. Pass true for `hasFullFile` if any node has a full log file. */
  states(hasFullFile: boolean): readonly RareState[] {
    return allRareStates.filter((state) => this.#reached.has(state) || (state === otherStates.fullFile && hasFullFile));
  }

  /**
   * Records the rare states detected when a node restarts. `last` is the node's state before it went down, and `now` is the state recovered from
   * disk.
   */
  restarted(node: NodeId, last: State, now: State): void {
    const tornAt = this.#torn.get(node);
    if (tornAt === null) this.#torn.set(node, now.log.last);
    else if (tornAt !== undefined && last.durableIndex > tornAt) this.#reached.add(otherStates.afterTornWrite);
    for (const [name, isReached] of Object.entries(statesOfLives)) {
      if (isReached(last, now)) this.#reached.add(name as keyof typeof statesOfLives);
    }
  }

  noticed(node: NodeId, code: NoticeCode): void {
    if (code !== 'unfinished-write') return;
    this.#reached.add(otherStates.tornWrite);
    if (!this.#torn.has(node)) this.#torn.set(node, null);
  }

  received({ role, term }: State, events: readonly Event[]): void {
    if (role.name !== 'leader') return;
    for (const event of events) {
      if (event.type !== 'receive' || event.message.kind !== 'append-rejected') continue;
      if (event.message.term === term && event.message.prevLogIndex === 0) this.#reached.add(otherStates.earlierTerm);
    }
  }

  stepped(node: NodeId, before: State, after: State, nodes: ReadonlyMap<NodeId, State>): void {
    const step = { node, before, after, nodes };
    for (const { part, states } of this.#wanted) {
      if (states.size === 0 || !isChanged(part, before, after)) continue;
      for (const [name, isReached] of states) {
        if (!isReached(step)) continue;
        this.#reached.add(name);
        states.delete(name);
      }
    }
  }
}

function isChanged(part: Part, before: State, after: State): boolean {
  if (part === 'office') return after.term !== before.term || after.role.name !== before.role.name;
  return after[part] !== before[part];
}

function leads({ role }: State): (Role & { readonly name: 'leader' }) | null {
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

function receivedBytes(role: Role): number {
  return role.name === 'follower' || role.name === 'pre-candidate' ? (role.receiving?.received ?? 0) : 0;
}

/** The uncommitted entries that the step dropped or replaced. */
function overwritten({ before, after }: NodeStep): readonly { readonly entry: Entry; readonly index: number }[] {
  if (after.log === before.log || after.logStart.index > before.commitIndex) return [];
  const lost: { entry: Entry; index: number }[] = [];
  for (let index = before.log.last; index > Math.max(before.commitIndex, before.log.first - 1); index--) {
    const entry = before.log.get(index);
    if (index <= after.log.last && after.log.get(index) === entry) break;
    lost.push({ entry, index });
  }
  return lost;
}

/** Whether more than half of the nodes had the entry before the step. */
function isHeldByMajority({ node, nodes }: NodeStep, { term }: Entry, index: number): boolean {
  const others = [...nodes].filter(
    ([id, { log }]) => id !== node && index >= log.first && index <= log.last && log.get(index).term === term,
  );
  return 2 * (others.length + 1) > nodes.size;
}
