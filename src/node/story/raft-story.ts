import { enumeration } from '../../checker/verdict.ts';
import type { Pair } from '../../history/operation.ts';
import type { TraceStory } from '../../system/observer.ts';
import { type Focus, isRead, type StoryStep } from '../../system/story.ts';
import {
  type MembersTrace,
  membersInWords,
  type RecoveredTrace,
  type RoleTrace,
  type SnapshotTrace,
  type TraceEvent,
} from '../trace.ts';
import { CitedEntries } from './cited-entries.ts';
import { type ClusterView, type NodeView, votingMembers } from './cluster-view.ts';
import { Messages } from './messages.ts';
import { Scene } from './scene.ts';
import { entriesInWords, entryInWords } from './words.ts';

/**
 * How long a node may take to start an election after receiving prevotes from a majority, in nanoseconds. The story reports a longer delay as a
 * violation.
 */
const slowAfterNs = 200e6;

/**
 * Explains an anomaly using the traces of the built-in Raft nodes. Checks each event against the state of all nodes and points out events that
 * violate Raft.
 */
export class RaftStory implements TraceStory {
  readonly #tell: (step: StoryStep) => void;
  readonly #electionTimeoutNs: number;
  readonly #scene: Scene;
  readonly #messages: Messages;
  /** The operations that were acknowledged to clients, keyed by the index and term of their log entries. */
  readonly #acknowledged = new Map<string, Pair>();
  /** The time at which each node reached a majority of prevotes. Includes only nodes that have not yet started an election. */
  readonly #electable = new Map<string, number>();
  #nowNs = 0;

  /** `electionTimeoutMs` is the minimum election timeout. `view` starts out empty and is updated from the traces. */
  constructor(view: ClusterView, electionTimeoutMs: number, focus: Focus, tell: (step: StoryStep) => void) {
    this.#tell = tell;
    this.#electionTimeoutNs = electionTimeoutMs * 1e6;
    this.#scene = new Scene(view, new CitedEntries(focus));
    this.#messages = new Messages(this.#scene);
  }

  take(timeNs: number, event: TraceEvent): void {
    const node = this.#scene.view.node(event.node);
    if (node === undefined) return;
    this.#nowNs = timeNs;
    this.#messages.passTo(timeNs);
    if (event.event === 'start') {
      this.#scene.startedNs.set(node.name, timeNs);
      // A node cannot start an election while it is down, so forget when it reached a majority of prevotes.
      this.#electable.delete(node.name);
    } else {
      this.#mustStand(node);
    }
    if (event.event === 'append') {
      for (const [place, entry] of event.entries.entries())
        this.#scene.cited.appended(timeNs, event.index + place, entry);
    } else {
      this.#tellEvent(node, event);
    }
    this.#scene.view.take(event);
    this.#mustStand(node);
    if (event.event === 'append') this.#appended(node, event.index, event.index + event.entries.length - 1);
  }

  /**
   * Describes what is wrong with an operation that was acknowledged to a client, or returns an empty string. A write's entries must be durable on a
   * majority of nodes. A read must see everything committed before it began.
   */
  objectionTo(pair: Pair): string {
    const { invocation, completion } = pair;
    const entries = this.#scene.cited.of(pair);
    // A retry after a leader change can put one request in the log several times. Treat the copies that a majority holds as the ones acknowledged to
    // the client. If there is no such copy, use them all.
    const held = entries.filter(({ index, term }) => this.#scene.unlessHeld(index, term) === '');
    for (const { index, term } of held.length > 0 ? held : entries) this.#acknowledged.set(`${index} ${term}`, pair);
    const node = this.#scene.view.node(completion?.node ?? invocation.node ?? '');
    if (node === undefined || invocation.f === 'deliveries') return '';
    if (isRead(invocation)) return this.#scene.unlessCurrent(node, invocation.time ?? 0);
    const objections = entries.map(({ index, term }) => this.#scene.unlessHeld(index, term));
    return objections.includes('') ? '' : (objections[0] ?? '');
  }

  /** Reports the messages that never arrived. */
  finish(nowNs: number): void {
    for (const step of this.#messages.lost(nowNs)) this.#tell(step);
  }

  #tellEvent(node: NodeView, event: TraceEvent): void {
    switch (event.event) {
      case 'recovered':
        this.#started(node, event);
        break;
      case 'role':
        this.#changedRole(node, event);
        break;
      case 'truncate':
        this.#dropped(node, event.index);
        break;
      case 'durable':
        this.#stored(node, event.index);
        break;
      case 'commit':
        this.#committed(node, event.commitIndex);
        break;
      case 'snapshot':
        this.#hasSnapshot(node, event);
        break;
      case 'members':
        this.#changedMembers(node, event);
        break;
      case 'send':
      case 'receive':
      case 'drop':
        for (const step of this.#messages.take(this.#nowNs, node, event)) this.#tell(step);
        return;
      case 'append':
      case 'start':
        return;
    }
  }

  #started({ name, durable }: NodeView, { boot, term, index, snapshot }: RecoveredTrace): void {
    if (boot === 1) return;
    const lost = durable > index ? `, although entry ${durable} was on its disk` : '';
    const from = snapshot > 0 ? `the snapshot up to entry ${snapshot} and ` : '';
    const words = `${name} starts again in term ${term}, from ${from}a log up to entry ${index}${lost}`;
    this.#tell({ timeNs: this.#nowNs, kind: 'start', nodes: [name], words, weight: 2, isWrong: lost !== '' });
  }

  #changedRole(node: NodeView, { role, term, leader, time }: RoleTrace): void {
    const { name } = node;
    if (role === 'leader') {
      const votes = this.#votesInWords(node, term);
      const but = votes.but || this.#mustNotLead(node, term);
      const words = `${name} becomes the leader of term ${term}${votes.words}${but}`;
      this.#happened(name, 1, words, { isWrong: but !== '', election: 'won' });
    } else if (role === 'candidate') {
      const words = `${name} stands for election in term ${term}`;
      this.#happened(name, 2, words, { alike: `election of ${name}`, election: 'begun' });
    } else if (role === 'pre-candidate') {
      const words = `${name} hears from no leader, and asks who would vote for it`;
      this.#happened(name, 3, words, { alike: `prevotes of ${name}`, election: 'considered' });
    } else if (node.role === 'leader') {
      const why = term > node.term ? `: it has heard of term ${term}` : '';
      const but = why === '' ? this.#mustNotResign(node, time) : '';
      this.#happened(name, 2, `${name} is leader no more${why}${but}`, { isWrong: but !== '' });
    } else if (leader !== null) {
      this.#happened(name, 4, `${name} follows ${leader} in term ${term}`);
    }
  }

  /** Reports a node that has received prevotes from a majority but does not start an election. Called before and after each of the node's events. */
  #mustStand(node: NodeView): void {
    const { name, role, isJoint, prevotesFor, term } = node;
    const last = this.#electable.get(name);
    const isElectable =
      role === 'pre-candidate' &&
      !isJoint &&
      prevotesFor.size > 0 &&
      this.#scene.view.isMajority([name, ...prevotesFor], node);
    if (!isElectable) this.#electable.delete(name);
    else if (last === undefined) this.#electable.set(name, this.#nowNs);
    else if (this.#nowNs - last > slowAfterNs && this.#scene.isNews(`${name} could lead term ${term + 1}`)) {
      const words = `${name} does not stand for election in term ${term + 1}, although ${enumeration([...prevotesFor])} would vote for it: with itself that is a majority`;
      this.#happened(name, 1, words, { isWrong: true });
    }
  }

  /**
   * Describes the votes that a node received in a term. `words` is the tally, such as ` with 2 of 5 votes`. `but` is `, although that is no majority`
   * if the votes fall short, and empty otherwise. Both are empty in a joint configuration, where one tally cannot express the two majorities needed.
   */
  #votesInWords(node: NodeView, term: number): { readonly words: string; readonly but: string } {
    const voters = node.voters ?? this.#scene.view.nodes.map(({ name }) => name);
    if (node.isJoint || !voters.includes(node.name)) return { words: '', but: '' };
    const by = [node.name, ...(node.votesFor.get(term) ?? [])].filter((name) => voters.includes(name));
    const words = voters.length === 1 ? '' : ` with ${by.length} of ${voters.length} votes`;
    return { words, but: this.#scene.view.isMajority(by, node) ? '' : ', although that is no majority' };
  }

  /** Explains why a node should not have been elected, or returns an empty string. */
  #mustNotLead(node: NodeView, term: number): string {
    const { view, cited } = this.#scene;
    const other = view.nodes.find((one) => one !== node && one.role === 'leader' && one.term === term);
    if (other !== undefined) return `, although ${other.name} leads that term too`;
    for (const { index, term: ofEntry } of cited.found) {
      const by = view.nodes.find(({ commit, log }) => commit >= index && log.get(index)?.term === ofEntry);
      const isMissing = node.commit < index && node.log.get(index)?.term !== ofEntry;
      if (by !== undefined && ofEntry < term && isMissing)
        return `, although it lacks entry ${index}, which ${by.name} has committed`;
    }
    return '';
  }

  /**
   * Explains why a leader should not have stepped down, or returns an empty string. A leader that hears from a majority must not step down unless it
   * has been removed.
   */
  #mustNotResign(node: NodeView, atNs: number): string {
    const heard = [...node.heardAt]
      .filter(([, lastNs]) => atNs - lastNs < this.#electionTimeoutNs / 2)
      .map(([id]) => id);
    const isHeard = this.#scene.view.isMajority([node.name, ...heard], node);
    const isVoter = node.voters?.includes(node.name) ?? true;
    // Do not flag a leader that steps down in a joint configuration. It needs separate majorities of the old and the new voters, so the single
    // majority counted here does not prove that it had a quorum.
    return isHeard && isVoter && !node.isJoint
      ? `, although ${enumeration(heard)} ${heard.length > 1 ? 'have' : 'has'} just answered it: with itself that is a majority`
      : '';
  }

  #appended(node: NodeView, from: number, to: number): void {
    for (const { index, term } of this.#scene.cited.found) {
      const entry = node.log.get(index);
      if (index < from || index > to || entry?.term !== term) continue;
      const weight = node.role === 'leader' ? 1 : 4;
      this.#happened(node.name, weight, `${node.name} appends ${entryInWords(index, entry)}`, { isCited: true });
    }
  }

  #stored({ name, role, durable, log }: NodeView, upTo: number): void {
    if (role !== 'leader') return;
    for (const { index, term } of this.#scene.cited.central) {
      if (index > durable && index <= upTo && log.get(index)?.term === term)
        this.#happened(name, 3, `${name} has entry ${index} on disk itself`, { isCited: true });
    }
  }

  #committed(node: NodeView, upTo: number): void {
    const { cited, committedNs } = this.#scene;
    for (const index of new Set(cited.found.map((entry) => entry.index))) {
      const entry = node.log.get(index);
      if (index <= node.commit || index > upTo || entry === undefined) continue;
      const isFirst = !committedNs.has(index);
      if (isFirst) committedNs.set(index, this.#nowNs);
      // Flag the commit as a violation if the entry is not durable on a majority. Do so only when all timestamps come from a single clock. With clock
      // skew, a correct commit may appear to happen before the other nodes stored the entry.
      const doubt = isFirst ? this.#scene.unlessHeld(index, entry.term) : '';
      const but = this.#scene.view.isExact ? doubt : '';
      const words = `${node.name} commits ${entryInWords(index, entry)}${but}`;
      this.#happened(node.name, isFirst ? 1 : 3, words, { isWrong: but !== '', isCited: true });
    }
  }

  #dropped(node: NodeView, after: number): void {
    const { name, last, commit, log } = node;
    const cited = this.#scene.cited.found.filter(({ index, term }) => index > after && log.get(index)?.term === term);
    const promised = cited.flatMap(({ index, term }) => this.#acknowledged.get(`${index} ${term}`) ?? [])[0];
    const committed = commit > after ? `, although it had committed them up to ${commit}` : '';
    const client = promised === undefined ? '' : `: also what client ${promised.invocation.process} was told is done`;
    const leader = this.#scene.view.leaderOf(node);
    const dropped = log.get(after + 1);
    const isSame = dropped !== undefined && leader?.log.get(after + 1)?.term === dropped.term;
    const why = isSame ? `although its leader ${leader?.name} has the same there` : 'for its leader has others there';
    const words = `${name} drops ${entriesInWords(after + 1, last)}, ${why}${committed || client}`;
    const isWrong = isSame || (committed || client) !== '';
    this.#happened(name, cited.length > 0 ? 1 : 3, words, { isWrong, isCited: cited.length > 0 });
  }

  #hasSnapshot({ name }: NodeView, { index, installed }: SnapshotTrace): void {
    if (installed) {
      const words = `${name} takes over a snapshot of its leader, in place of all entries up to ${index}`;
      this.#happened(name, 2, words, { alike: `snapshot of ${name}` });
      return;
    }
    const covered = this.#scene.cited.found.find((entry) => entry.index <= index);
    const isNews = covered !== undefined && this.#scene.isNews(`snapshot of ${covered.index} by ${name}`);
    this.#happened(name, isNews ? 2 : 5, `${name} makes a snapshot of its state after entry ${index}`, {
      isCited: isNews,
    });
  }

  /**
   * Describes a membership change. If more than one voter changes, Raft requires a joint configuration, in which both the old and the new majority
   * must agree.
   */
  #changedMembers({ name, role, voters, isJoint }: NodeView, { members }: MembersTrace): void {
    const next = votingMembers(members);
    const before = voters ?? this.#scene.view.nodes.map((node) => node.name);
    const changed = [...before.filter((id) => !next.includes(id)), ...next.filter((id) => !before.includes(id))];
    const isSettled = members.every(({ standing }) => standing === 'voter' || standing === 'learner');
    const isHasty = role === 'leader' && isSettled && !isJoint && changed.length > 1;
    const but = isHasty ? `, at once, although the majority of ${before.join(', ')} should have to agree` : '';
    // Whether this node is the first to switch to these members. Followers that switch later get a lower priority in the story, because they only
    // repeat the same change.
    const isFirst = this.#scene.isNews(`members ${JSON.stringify(members)}`);
    const words = `${name} goes by other members from now on: ${membersInWords(members)}${but}`;
    this.#happened(name, role === 'leader' || isFirst ? 2 : 4, words, { isWrong: isHasty });
  }

  #happened(node: string, weight: StoryStep['weight'], words: string, more: Partial<StoryStep> = {}): void {
    this.#tell({ timeNs: this.#nowNs, kind: 'event', nodes: [node], words, weight, ...more });
  }
}
