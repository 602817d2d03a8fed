import type { BrokenRule, ProtocolRule } from '../../checker/protocol.ts';
import type { TracedMember } from '../trace.ts';
import {
  type CommittedEntry,
  electionSafety,
  type KnownLog,
  type LoggedEntry,
  leaderCompleteness,
  logMatching,
  oneVote,
  type SameEntry,
  samePosition,
  snapshotMembers,
  snapshotTerm,
  stateMachineSafety,
} from './rules.ts';

/**
 * Functions for inspecting one representation of log entries. There are two: full entries from a node's log, and the abbreviated entries in a trace.
 */
export interface EntryKind<E> {
  readonly isSame: SameEntry<E>;
  /** Returns the members of a configuration entry, or null for any other entry. */
  membersOf(entry: E): readonly TracedMember[] | null;
}

/**
 * Collects facts that no node may contradict: each term's leader, the entry at each index and term, and the committed entries. Reports a violation
 * when two observations conflict.
 *
 * Once true, such a fact stays true, so the order of observations does not matter. A missing observation can only hide a conflict. Clock skew and
 * lost trace lines therefore cause no false positives.
 */
export class ProtocolFacts<E extends { readonly term: number }> {
  readonly #kind: EntryKind<E>;
  readonly #onBroken: (rule: BrokenRule) => void;
  readonly #broken = new Set<ProtocolRule>();
  /** The leaders by term. */
  readonly #leaders = new Map<number, string>();
  /** The candidate each node voted for, keyed by node and term. */
  readonly #votes = new Map<string, string>();
  /** Every entry that has ever been in a log, keyed by index and term (see `placeOf`). */
  readonly #entries = new Map<number, LoggedEntry<E>>();
  /** The committed entries by index, each with a node that has committed it. */
  readonly #committed = new Map<number, CommittedEntry<E> & { readonly by: string }>();
  #lastCommitted = 0;
  /** The highest index up to which every committed entry is known. */
  #completeTo = 0;
  /** For each log index, the number of messages that a node had delivered up to that entry. */
  readonly #positions = new Map<number, { readonly position: number; readonly by: string }>();
  /** The committed configurations by index. Index 0 holds the initial configuration. */
  readonly #configurations = new Map<number, readonly TracedMember[]>();

  /** Calls `onBroken` at most once per rule, because later violations may just be consequences of the first. */
  constructor(kind: EntryKind<E>, onBroken: (rule: BrokenRule) => void) {
    this.#kind = kind;
    this.#onBroken = onBroken;
  }

  get lastCommitted(): number {
    return this.#lastCommitted;
  }

  leaderOf(term: number): string | undefined {
    return this.#leaders.get(term);
  }

  /** Records a node's initial members. The list is empty for a node that joins later. */
  began(members: readonly TracedMember[]): void {
    if (members.length > 0 && !this.#configurations.has(0)) this.#configurations.set(0, members);
  }

  /** Records that a node has voted for `candidate`. The node persists its vote before replying to the candidate. */
  granted(node: string, candidate: string, term: number): void {
    const place = `${node} ${term}`;
    const earlier = this.#votes.get(place);
    if (earlier === undefined) this.#votes.set(place, candidate);
    else this.check(oneVote(node, term, candidate, earlier));
  }

  elected(node: string, term: number, log: KnownLog): void {
    this.check(electionSafety(node, term, this.#leaders.get(term)));
    this.#leaders.set(term, node);
    const last = this.#committed.get(this.#lastCommitted);
    if (last !== undefined) this.check(leaderCompleteness(node, term, log, this.#lastCommitted, last, last.by));
  }

  logged(node: string, index: number, entry: E, previousTerm: number): void {
    const place = placeOf(index, entry.term);
    const own = { node, entry, previousTerm };
    const known = this.#entries.get(place);
    if (known === undefined) this.#entries.set(place, own);
    else this.check(logMatching(index, own, known, this.#kind.isSame));
  }

  committed(node: string, index: number, entry: E, term: number): void {
    const known = this.#committed.get(index);
    if (known !== undefined) {
      this.check(stateMachineSafety(node, index, entry, known.entry, known.by, this.#kind.isSame));
      return;
    }
    this.#committed.set(index, { entry, term, by: node });
    this.#lastCommitted = Math.max(this.#lastCommitted, index);
    const members = this.#kind.membersOf(entry);
    if (members !== null) this.#configurations.set(index, members);
    while (this.#committed.has(this.#completeTo + 1)) this.#completeTo++;
  }

  /** Records that a node has delivered `position` messages up to a log index, or has a snapshot that covers them. */
  delivered(node: string, index: number, position: number): void {
    const known = this.#positions.get(index);
    if (known === undefined) this.#positions.set(index, { position, by: node });
    else this.check(samePosition(node, index, position, known.position, known.by));
  }

  snapshot(node: string, index: number, term: number, members: readonly TracedMember[]): void {
    const entry = this.#committed.get(index)?.entry;
    if (entry === undefined) return;
    this.check(snapshotTerm(node, index, term, entry.term));
    // Check the members only if all committed entries up to the snapshot are known, because an unknown entry could be a configuration.
    if (this.#completeTo < index) return;
    const latest = Math.max(...[...this.#configurations.keys()].filter((known) => known <= index));
    const committed = this.#configurations.get(latest);
    if (committed !== undefined) this.check(snapshotMembers(node, index, members, committed));
  }

  /** Drops the entries before `lowest`. Every node has compacted them into its snapshot, so they will never be compared again. */
  forget(lowest: number): void {
    for (const facts of [this.#committed, this.#positions])
      for (const index of facts.keys()) if (index < lowest) facts.delete(index);
    for (const place of this.#entries.keys()) if (place < placeOf(lowest, 0)) this.#entries.delete(place);
  }

  /** Reports a broken rule unless it has already been reported. */
  check(broken: BrokenRule | null): void {
    if (broken === null || this.#broken.has(broken.rule)) return;
    this.#broken.add(broken.rule);
    this.#onBroken(broken);
  }
}

/** Packs a log index and a term into a single number that increases with the index. The result is unique because no run reaches 2^20 terms. */
function placeOf(index: number, term: number): number {
  return index * 1_048_576 + term;
}
