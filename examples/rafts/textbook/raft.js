// Raft as in figures 2 and 13 of the paper (https://raft.github.io/raft.pdf), with the linearizable
// reads of section 8. The cluster is fixed, and has at least two nodes. There is no pre-vote, and a
// leader does not step down when it loses its quorum.
//
// The storage is synchronous, so every change is durable before a message can reveal it. Messages
// may be lost, repeated or reordered. The calls of `trace` write the events that
// docs/reference/raft-traces.md describes, and do not affect the protocol.

import { applyCommand, initialState } from './state-machine.js';
import { Storage } from './storage.js';

const minElectionTimeoutMs = 300;
const heartbeatIntervalMs = 75;
const maxEntriesPerMessage = 8;
const entriesPerSnapshot = 100;

export class Raft {
  /** The state machine has applied all entries up to the commit index. */
  state;

  #self;
  #peers;
  #transmit;
  #trace;
  #storage;

  #role;
  #leader = null;
  #commitIndex;
  #electionTimer;
  /** A candidate collects the names of its voters here. */
  #votes;

  /** A leader keeps `{ nextIndex, matchIndex, round }` for each peer. */
  #progress;
  /** Each read starts a new round of heartbeats, and followers echo its number. */
  #round = 0;
  #pendingReads = [];
  /** Maps the index of each uncommitted proposal to its callback. */
  #pendingWrites = new Map();

  /** Starts a node. Without a `folder`, it keeps everything in memory. */
  constructor({ self, nodes, send, folder, trace = () => {} }) {
    this.#self = self;
    this.#peers = nodes.filter((node) => node !== self);
    this.#transmit = send;
    this.#trace = trace;
    this.#storage = new Storage(folder, JSON.stringify(initialState));
    this.#restoreSnapshot();

    const { term, votedFor, lastIndex } = this.#storage;
    trace('recovered', { term, votedFor, index: lastIndex, terms: this.#storage.termChanges() });
    trace('members', { members: nodes.map((id) => ({ id, role: 'voter' })) });

    this.#become('follower');
    this.#resetElectionTimer();
    setInterval(() => {
      if (this.#role === 'leader') {
        this.#replicateToAll();
      }
    }, heartbeatIntervalMs);
  }

  /**
   * Replicates a command. Calls `done` with `{ result }` once it is applied, with `{ notLeader }`
   * if it was refused, or with `{ unknown: true }` if this node is deposed in the meantime.
   */
  propose(command, done) {
    if (this.#role !== 'leader') {
      done({ notLeader: this.#leader });
      return;
    }
    this.#append(this.#storage.lastIndex + 1, [{ term: this.#term, command }]);
    this.#pendingWrites.set(this.#storage.lastIndex, done);
    this.#replicateToAll();
  }

  /** Evaluates `query(state)` as a linearizable read. Calls `done` as `propose` does. */
  read(query, done) {
    if (this.#role !== 'leader') {
      done({ notLeader: this.#leader });
      return;
    }
    this.#pendingReads.push({ query, done, round: ++this.#round });
    this.#trace('read', { id: this.#round });
    this.#replicateToAll();
    this.#advance();
  }

  status() {
    return {
      isLeader: this.#role === 'leader',
      isCandidate: this.#role === 'candidate',
      term: this.#term,
      commitIndex: this.#commitIndex,
      lastIndex: this.#storage.lastIndex,
      snapshotIndex: this.#storage.snapshot.index,
    };
  }

  /** Handles a message from a peer. */
  receive(from, message) {
    this.#trace('receive', { from, ...tracedFieldsOf(message) });
    if (message.term > this.#term) {
      this.#storage.saveVote(message.term, null);
      this.#leader = null;
      this.#become('follower');
    }

    switch (message.type) {
      case 'request-vote':
        return this.#onRequestVote(from, message);
      case 'vote':
        return this.#onVote(from, message);
      case 'append-entries':
      case 'install-snapshot':
        return this.#onLeaderRequest(from, message);
      case 'append-accepted':
        return this.#onAppendAccepted(from, message);
      case 'append-rejected':
        return this.#onAppendRejected(from, message);
      default:
        throw new Error(`${from} sent a message of the unknown type ${message.type}`);
    }
  }

  // Elections (sections 5.2 and 5.4.1)

  #resetElectionTimer() {
    clearTimeout(this.#electionTimer);
    const timeoutMs = minElectionTimeoutMs + minElectionTimeoutMs * Math.random();
    this.#electionTimer = setTimeout(() => this.#onElectionTimeout(), timeoutMs);
  }

  #onElectionTimeout() {
    this.#resetElectionTimer();
    if (this.#role === 'leader') {
      return;
    }
    this.#storage.saveVote(this.#term + 1, this.#self);
    this.#leader = null;
    this.#votes = new Set([this.#self]);
    this.#become('candidate');

    const { lastIndex, lastTerm } = this.#storage;
    for (const peer of this.#peers) {
      this.#send(peer, { type: 'request-vote', lastIndex, lastTerm });
    }
  }

  #onRequestVote(candidate, request) {
    const { votedFor, lastIndex, lastTerm } = this.#storage;
    const canVote = votedFor === null || votedFor === candidate;
    const isUpToDate = request.lastTerm > lastTerm || (request.lastTerm === lastTerm && request.lastIndex >= lastIndex);
    const granted = request.term === this.#term && canVote && isUpToDate;
    if (granted) {
      this.#storage.saveVote(this.#term, candidate);
      this.#resetElectionTimer();
    }
    this.#send(candidate, { type: 'vote', granted });
  }

  #onVote(voter, { term, granted }) {
    if (this.#role !== 'candidate' || term !== this.#term || !granted) {
      return;
    }
    this.#votes.add(voter);
    if (this.#hasMajority((peer) => this.#votes.has(peer))) {
      this.#lead();
    }
  }

  #lead() {
    this.#become('leader');
    this.#leader = this.#self;
    const nextIndex = this.#storage.lastIndex + 1;
    this.#progress = new Map(this.#peers.map((peer) => [peer, { nextIndex, matchIndex: 0, round: 0 }]));

    // Committing this entry also commits those of earlier terms, without waiting for a client.
    this.#append(nextIndex, [{ term: this.#term, command: { type: 'no-op' } }]);
    this.#replicateToAll();
  }

  // Replication on the leader (sections 5.3, 5.4.2 and 8)

  #replicateToAll() {
    for (const peer of this.#peers) {
      this.#replicateTo(peer);
    }
  }

  /** Assumes that the message will arrive. If it does not, the peer rejects the next one. */
  #replicateTo(peer) {
    const progress = this.#progress.get(peer);
    const { snapshot, lastIndex } = this.#storage;
    const prevIndex = Math.min(progress.nextIndex - 1, lastIndex);
    if (prevIndex < snapshot.index) {
      progress.nextIndex = snapshot.index + 1;
      this.#send(peer, { type: 'install-snapshot', snapshot, index: snapshot.index, round: this.#round });
      return;
    }

    const entries = this.#storage.entriesAfter(prevIndex, maxEntriesPerMessage);
    const index = prevIndex + entries.length;
    progress.nextIndex = index + 1;
    this.#send(peer, {
      type: 'append-entries',
      prevIndex,
      prevTerm: this.#storage.termAt(prevIndex),
      entries,
      index,
      leaderCommit: this.#commitIndex,
      round: this.#round,
    });
  }

  #onAppendAccepted(peer, acceptance) {
    if (this.#role !== 'leader' || acceptance.term !== this.#term) {
      return;
    }
    const progress = this.#progress.get(peer);
    progress.matchIndex = Math.max(progress.matchIndex, acceptance.index);
    progress.nextIndex = Math.max(progress.nextIndex, acceptance.index + 1);
    progress.round = Math.max(progress.round, acceptance.round);
    this.#advance();
    if (progress.nextIndex <= this.#storage.lastIndex) {
      this.#replicateTo(peer);
    }
  }

  #onAppendRejected(peer, rejection) {
    if (this.#role !== 'leader' || rejection.term !== this.#term) {
      return;
    }
    const progress = this.#progress.get(peer);
    progress.nextIndex = Math.min(progress.nextIndex, rejection.retryAfter + 1);
    progress.round = Math.max(progress.round, rejection.round);
    this.#advance();
  }

  /** Commits the entries that a majority has stored, and serves the reads that it has confirmed. */
  #advance() {
    // An entry of an earlier term can be overwritten even if a majority has it (figure 8).
    for (let index = this.#storage.lastIndex; index > this.#commitIndex; index--) {
      if (this.#storage.termAt(index) === this.#term && this.#isReplicated(index)) {
        this.#commitTo(index);
      }
    }

    // A new leader's commit index may be stale until it has committed an entry of its own.
    if (this.#storage.termAt(this.#commitIndex) !== this.#term) {
      return;
    }
    while (this.#pendingReads.length > 0 && this.#isConfirmed(this.#pendingReads[0])) {
      const { query, done, round } = this.#pendingReads.shift();
      this.#trace('read', { id: round, index: this.#commitIndex });
      done({ result: query(this.state) });
    }
  }

  #isReplicated(index) {
    return this.#hasMajority((peer) => this.#progress.get(peer).matchIndex >= index);
  }

  /** Returns whether a majority still followed this leader after the read arrived. */
  #isConfirmed(read) {
    return this.#hasMajority((peer) => this.#progress.get(peer).round >= read.round);
  }

  // Replication on a follower (sections 5.3 and 7)

  #onLeaderRequest(leader, request) {
    if (request.term < this.#term) {
      // The sender may lead the current term by now, so this response must not confirm a read.
      this.#send(leader, { type: 'append-rejected', retryAfter: this.#storage.lastIndex, round: 0 });
      return;
    }
    if (this.#role !== 'follower') {
      this.#become('follower');
    }
    this.#leader = leader;
    this.#resetElectionTimer();

    const response = request.type === 'append-entries' ? this.#appendEntries(request) : this.#installSnapshot(request);
    this.#send(leader, { ...response, round: request.round });
  }

  /** Returns the response. `index` is that of the request's last entry. */
  #appendEntries({ prevIndex, prevTerm, entries, index, leaderCommit }) {
    const storage = this.#storage;
    if (prevIndex < storage.snapshot.index) {
      // The snapshot covers only committed entries, which every later leader has too.
      return { type: 'append-accepted', index: storage.snapshot.index };
    }
    if (storage.termAt(prevIndex) !== prevTerm) {
      return { type: 'append-rejected', retryAfter: this.#indexBeforeConflict(prevIndex) };
    }

    // Only a conflict truncates the log. A late request must not remove acknowledged entries.
    const firstNew = entries.findIndex((entry, offset) => storage.termAt(prevIndex + 1 + offset) !== entry.term);
    if (firstNew >= 0) {
      this.#append(prevIndex + 1 + firstNew, entries.slice(firstNew));
    }

    // Entries after `index` may still differ from the leader's.
    this.#commitTo(Math.min(leaderCommit, index));
    return { type: 'append-accepted', index };
  }

  /** Skips the whole conflicting term, so that a repair does not take a message for each entry. */
  #indexBeforeConflict(conflictIndex) {
    const storage = this.#storage;
    let index = Math.min(storage.lastIndex, conflictIndex - 1);
    while (index > storage.snapshot.index && storage.termAt(index) === storage.termAt(conflictIndex)) {
      index--;
    }
    return index;
  }

  /** Returns the response. */
  #installSnapshot({ snapshot }) {
    if (snapshot.index > this.#commitIndex) {
      this.#saveSnapshot(snapshot, { installed: true });
      this.#restoreSnapshot();
    }
    return { type: 'append-accepted', index: snapshot.index };
  }

  // All roles

  get #term() {
    return this.#storage.term;
  }

  /** Returns whether this node and the peers that satisfy `agrees` are a majority. */
  #hasMajority(agrees) {
    return 1 + this.#peers.filter(agrees).length > (1 + this.#peers.length) / 2;
  }

  #send(to, fields) {
    const message = { ...fields, term: this.#term };
    this.#trace('send', { to, ...tracedFieldsOf(message) });
    this.#transmit(to, message);
  }

  #become(role) {
    this.#role = role;
    this.#trace('role', { role, term: this.#term });
    for (const done of [...this.#pendingWrites.values(), ...this.#pendingReads.map((read) => read.done)]) {
      done({ unknown: true });
    }
    this.#pendingWrites.clear();
    this.#pendingReads = [];
  }

  /** Replaces the log from `index` on. */
  #append(index, entries) {
    if (index <= this.#storage.lastIndex) {
      this.#trace('truncate', { index: index - 1 });
    }
    this.#storage.saveEntries(index, entries);
    const summaries = entries.map(({ term, command }) => ({ term, summary: JSON.stringify(command) }));
    this.#trace('append', { index, entries: summaries });
    this.#trace('durable', { index: this.#storage.lastIndex });
  }

  #commitTo(index) {
    if (index <= this.#commitIndex) {
      return;
    }
    this.#trace('commit', { commitIndex: index, term: this.#term });
    while (this.#commitIndex < index) {
      this.#commitIndex++;
      const result = applyCommand(this.state, this.#storage.entryAt(this.#commitIndex).command);
      this.#pendingWrites.get(this.#commitIndex)?.({ result });
      this.#pendingWrites.delete(this.#commitIndex);
    }

    if (index - this.#storage.snapshot.index >= entriesPerSnapshot) {
      const snapshot = { index, term: this.#storage.termAt(index), data: JSON.stringify(this.state) };
      this.#saveSnapshot(snapshot, { installed: false });
    }
  }

  #saveSnapshot(snapshot, { installed }) {
    this.#storage.saveSnapshot(snapshot);
    this.#trace('snapshot', { index: snapshot.index, term: snapshot.term, installed });
  }

  #restoreSnapshot() {
    this.state = JSON.parse(this.#storage.snapshot.data);
    this.#commitIndex = this.#storage.snapshot.index;
  }
}

function tracedFieldsOf({ type, term, index, granted, entries }) {
  return { kind: type, term, index, granted, entries: entries?.length };
}
