import type { Callback } from '../../base/errors.ts';
import type { KnownCluster, MetNode, NodeStart } from '../codec/directories.ts';
import type { Refusal } from '../notices.ts';
import type { NodeId } from '../protocol/messages.ts';
import { maxClaims } from './limits.ts';
import { type Greeting, type Introduction, shownName } from './roster.ts';

/** Durable storage for directory ids. Each directory is assigned a random id when it is created. */
export interface DirectoryMemory extends Partial<KnownCluster> {
  readonly ownId: number;
  /**
   * The random ids of this node's most recent starts, ending with the current one. Without them, other nodes cannot distinguish this node's directory
   * from a copy.
   */
  readonly startIds?: readonly number[];
  /** Durably replaces the stored information about the cluster. */
  remember(cluster: KnownCluster, done: Callback<void>): void;
}

/** The ids in a greeting that identify the sender's directory and log to the receiver. */
type Identity = Omit<Greeting, keyof Introduction>;

/**
 * Checks that a peer is the same node as before, with its data intact. It uses three kinds of random id:
 * - The directory id is created with a node's data directory. If it changes, the node has lost its votes and log entries, or belongs to another
 *   cluster.
 * - A start id is created each time a node starts. A directory that lacks the node's latest start id is a copy or an old backup. It is missing the
 *   votes and entries stored since.
 * - The log id is created with a cluster's log. It distinguishes two clusters that use the same names and addresses.
 *
 * A node that fails a check is refused permanently, because a majority that included it could lose acknowledged messages.
 *
 * A directory id also serves as a shared secret. A node sends its own only to members' addresses, and members pass it on only to each other. A
 * greeting that contains the receiver's directory id must therefore come from a member, or from someone eavesdropping on member traffic.
 */
export class MetDirectories {
  readonly #memory: DirectoryMemory;
  /** The number of times this node has started, including the current start. */
  readonly #boot: number;
  readonly #startIds: readonly number[];
  #cluster: KnownCluster;
  /**
   * The directory ids that unfamiliar nodes have claimed for themselves, which are not verified yet. This node only echoes each id back in its
   * greetings to the claimant. That proves to the claimant that this node is a member.
   */
  readonly #claimed = new Map<NodeId, number>();

  constructor(memory: DirectoryMemory, boot: number) {
    const { startIds = [], logId = null, met = new Map() } = memory;
    this.#memory = memory;
    this.#boot = boot;
    this.#startIds = startIds;
    this.#cluster = { logId, met };
  }

  get ownId(): number {
    return this.#memory.ownId;
  }

  /** The cluster's log id; null until this node has committed an entry. */
  get logId(): number | null {
    return this.#cluster.logId;
  }

  /** Returns the directory, start and log ids to include in a greeting to node `id`. */
  identityFor(id: NodeId): Identity {
    return {
      directoryId: this.ownId,
      toDirectoryId: this.idOf(id),
      startIds: this.#startIds,
      toStart: this.#cluster.met.get(id)?.start ?? null,
      logId: this.logId,
    };
  }

  /** Returns a refusal if the other node's directory id differs from the one that this node remembers. */
  refusalOf(id: NodeId, directoryId: number): Refusal | null {
    const met = this.#cluster.met.get(id);
    if (met === undefined || met.directoryId === directoryId) return null;
    const who = `${shownName(id)}, which has another directory than before: if it has lost its directory, let it join under a new name`;
    return { code: 'other-directory', who };
  }

  /** Returns a refusal if the greeting's sender remembers a different directory id for this node. */
  refusalOfKnowing({ from, to, toDirectoryId }: Greeting): Refusal | null {
    if (toDirectoryId === null || toDirectoryId === this.ownId) return null;
    const who = `${shownName(from)}, which knows ${shownName(to)} with another directory: if that is lost, let ${shownName(to)} join under a new name`;
    return { code: 'other-directory', who };
  }

  /** Returns a refusal if either node's directory is a copy or an old backup. */
  refusalOfCopy({ from, to, boot, startIds, toStart }: Greeting): Refusal | null {
    const [sender, own] = [shownName(from), shownName(to)];
    const rejoin = (name: string) => `let ${name} join under a new name, on an empty directory`;
    if (!mayKnow(boot, startIds, this.#cluster.met.get(from)?.start ?? null)) {
      const who = `${sender}, whose directory is a copy or an old backup, since it lacks the last start of ${sender}: ${rejoin(sender)}`;
      return { code: 'other-directory', who };
    }
    if (!mayKnow(this.#boot, this.#startIds, toStart)) {
      const who = `${sender}, which has met a later start of ${own}, so the directory of ${own} is a copy or an old backup: ${rejoin(own)}`;
      return { code: 'old-directory', who };
    }
    return null;
  }

  /**
   * Returns a refusal if the other node's log id differs from this node's, which means that it belongs to another cluster. If either node does not
   * know its log id yet, there is no refusal.
   */
  refusalOfLog({ from, logId }: Pick<Greeting, 'from' | 'logId'>): Refusal | null {
    if (logId === null || this.logId === null || logId === this.logId) return null;
    const who = `${shownName(from)} of another cluster with the same names, whose log has another beginning: keep one of them, and let the nodes of the other join it under new names`;
    return { code: 'other-cluster', who };
  }

  hasMet(id: NodeId): boolean {
    return this.#cluster.met.has(id);
  }

  /**
   * Whether the greeting proves that its sender is a member. It does if it contains this node's directory id, or if this node has met the sender
   * before. Call `refusalOf` first to check the sender's own directory id.
   */
  isProved({ from, toDirectoryId }: Greeting): boolean {
    return toDirectoryId === this.ownId || this.hasMet(from);
  }

  /** Returns the directory id to use in greetings to a node. The id may be an unverified claim by that node. */
  idOf(id: NodeId): number | null {
    return this.#cluster.met.get(id)?.directoryId ?? this.#claimed.get(id) ?? null;
  }

  /** Records the directory id that a node claims to have. Returns whether the id is new. */
  noteClaim(id: NodeId, directoryId: number): boolean {
    if (this.idOf(id) === directoryId) return false;
    this.#claimed.delete(id);
    this.#claimed.set(id, directoryId);
    for (const oldest of this.#claimed.keys()) {
      if (this.#claimed.size <= maxClaims) break;
      this.#claimed.delete(oldest);
    }
    return true;
  }

  /** Returns the directory ids of the nodes in `ids` that this node has met. */
  metOf(ids: Iterable<NodeId>): ReadonlyMap<NodeId, number> {
    const met = new Map<NodeId, number>();
    for (const id of ids) {
      const directoryId = this.#cluster.met.get(id)?.directoryId;
      if (directoryId !== undefined) met.set(id, directoryId);
    }
    return met;
  }

  /** Records members permanently and calls `done` once they are durable. If the write fails, the newly added members are forgotten. */
  meet(members: ReadonlyMap<NodeId, MetNode>, done: Callback<void>): void {
    const known = this.#cluster.met;
    for (const id of members.keys()) this.#claimed.delete(id);
    this.#cluster = { ...this.#cluster, met: new Map([...known, ...members]) };
    this.#memory.remember(this.#cluster, (outcome) => {
      if (!outcome.ok) {
        const met = [...this.#cluster.met].filter(([id]) => known.has(id) || !members.has(id));
        this.#cluster = { ...this.#cluster, met: new Map(met) };
      }
      done(outcome);
    });
  }

  /**
   * Records the latest start of a member that this node has met, and calls `done` once the record is durable. `done` is not called if the start was
   * already known.
   */
  noteStart(id: NodeId, start: NodeStart, done: Callback<void>): void {
    const met = this.#cluster.met.get(id);
    if (met !== undefined && met.start?.id !== start.id) this.meet(new Map([[id, { ...met, start }]]), done);
  }

  /** Permanently records the cluster's log id. */
  joinLog(logId: number, done: Callback<void>): void {
    this.#cluster = { ...this.#cluster, logId };
    this.#memory.remember(this.#cluster, done);
  }
}

/**
 * Whether a node's directory includes the start that a peer remembers (`start`). If not, the directory is a copy or an old backup. `boot` is the
 * directory's boot count, and `startIds` holds the ids of its most recent starts. A start that is too old to be in `startIds` cannot be checked and
 * is accepted.
 */
function mayKnow(boot: number, startIds: readonly number[], start: NodeStart | null): boolean {
  if (start === null) return true;
  const place = startIds.length - 1 - (boot - start.count);
  return place < 0 || startIds[place] === start.id;
}
