// Raft as in Ongaro's dissertation (https://github.com/ongardie/dissertation), to which the section
// numbers refer. It has pre-vote, check-quorum, ReadIndex, chunked snapshots, learners,
// single-server membership changes and leadership transfer.
//
// Entries are synced in the background, and count toward a majority only once they are durable.
// Messages may be lost, repeated or reordered. The calls of `trace` write the events that
// docs/reference/raft-traces.md describes, and do not affect the protocol.

import { applyCommand, copyState, describeCommand, initialState } from './state-machine.js';
import { Storage } from './storage.js';

const minElectionTimeoutMs = 600;
const heartbeatIntervalMs = 150;
const maxEntriesPerMessage = 32;
const entriesPerSnapshot = 100;
/** So many entries stay behind a snapshot, for followers that lag only a little. */
const trailingEntries = 10;
const chunksPerSnapshot = 8;
const minChunkBytes = 256;
/** This delay stands for serializing a larger state. */
const snapshotDelayMs = 100;

export class Raft {
  boot = Date.now();
  /** The state machine has applied all entries up to the commit index. */
  state;

  #self;
  #transmit;
  #trace;
  #storage;

  #role;
  #commitIndex;
  /** The `members` and `index` of the latest configuration in the log, committed or not. */
  #config;
  #electionTimer;
  #isBuildingSnapshot = false;
  /** A candidate or pre-candidate collects the names of its voters here. */
  #votes;

  #leader = null;
  #leaderHeardMs = 0;
  /** A follower's acknowledgement that waits for the disk, as `{ index, respond }`. */
  #pendingAck = null;
  /** The `index` of the snapshot that a follower is receiving, and its `text` so far. */
  #incoming = null;

  /** A leader keeps the `Progress` of each other member. */
  #progress;
  /** Each read starts a new round of heartbeats, and followers echo its number. */
  #round = 0;
  #readCount = 0;
  #pendingReads = [];
  /** Maps the index of each uncommitted proposal to its callback. */
  #pendingWrites = new Map();
  /** The leadership transfer in progress, as `{ to, untilMs }`. */
  #transfer = null;

  /** Starts a node. The `nodes` are the voters, unless `folder` has a later configuration. */
  constructor({ self, nodes, send, folder, trace = () => {} }) {
    this.#self = self;
    this.#transmit = send;
    this.#trace = trace;
    const config = { index: 0, members: nodes.map((id) => ({ id, role: 'voter' })) };
    const firstSnapshot = { index: 0, term: 0, config, ...initialState };
    this.#storage = new Storage(folder, firstSnapshot, (index) => this.#onDurable(index));
    this.#restoreSnapshot();

    const { term, votedFor, lastIndex } = this.#storage;
    trace('recovered', { term, votedFor, index: lastIndex, terms: this.#storage.termChanges() });
    this.#adoptLatestConfig();

    this.#become('follower');
    this.#resetElectionTimer();
    setInterval(() => {
      if (this.#isLeader) {
        this.#heartbeat();
      }
    }, heartbeatIntervalMs);
  }

  // Requests of clients and operators. Each calls `done` with `{ result }`, with `{ notLeader }` or
  // `{ refused }` if it had no effect, or with `{ unknown: true }` if the node is deposed first.

  /** Replicates and applies a command. */
  propose(command, done) {
    if (!this.#isLeader) {
      return done({ notLeader: this.#leader });
    }
    if (this.#transfer !== null) {
      return done({ refused: 'leadership is being transferred' });
    }
    this.#append(this.#storage.lastIndex + 1, [{ term: this.#term, ...command }]);
    this.#pendingWrites.set(this.#storage.lastIndex, done);
    this.#replicateToAll();
  }

  /** Evaluates `query(state)` as a linearizable read (section 6.4). */
  read(query, done) {
    if (!this.#isLeader) {
      return done({ notLeader: this.#leader });
    }
    const id = `${this.boot}-${++this.#readCount}`;
    this.#trace('read', { id });
    this.#pendingReads.push({ id, query, done, round: ++this.#round });
    this.#replicateToAll();
    this.#advance();
  }

  /** Changes one member at a time (section 4.1). If a step fails, the earlier ones stay. */
  changeMembers(wanted, done) {
    if (!this.#isLeader) {
      return done({ notLeader: this.#leader });
    }
    // Until a leader has committed an entry, a predecessor's change may still win.
    if (!this.#isConfigCommitted || !this.#hasCommittedInTerm) {
      return done({ refused: 'a change may be in progress' });
    }
    const [next, ...later] = changedMembers(this.#config.members, wanted, this.#self);
    if (next === undefined) {
      return done({ result: null });
    }

    const members = [
      ...this.#config.members.filter(({ id }) => id !== next),
      ...wanted.filter(({ id }) => id === next),
    ];
    this.propose({ members }, (outcome) => {
      if ('result' in outcome && later.length > 0) {
        queueMicrotask(() => this.changeMembers(wanted, done));
      } else {
        done(outcome);
      }
    });
  }

  /** Begins a leadership transfer (section 3.10), which is given up after an election timeout. */
  transferTo(to, done) {
    if (!this.#isLeader) {
      return done({ notLeader: this.#leader });
    }
    if (to === this.#self || !this.#voters.includes(to)) {
      return done({ refused: 'not another voter' });
    }
    this.#transfer = { to, untilMs: performance.now() + minElectionTimeoutMs };
    this.#heartbeat();
    done({ result: null });
  }

  /** Stores the state in the background, and then compacts the log (section 5.1). */
  takeSnapshot(keptEntries, done = () => {}) {
    const storage = this.#storage;
    const index = this.#commitIndex;
    if (this.#isBuildingSnapshot || index <= storage.snapshot.index) {
      return done({ result: null });
    }

    this.#isBuildingSnapshot = true;
    const snapshot = { index, term: storage.termAt(index), config: storage.configAt(index), ...copyState(this.state) };
    const onBuilt = (isLatest) => {
      this.#isBuildingSnapshot = false;
      if (isLatest) {
        this.#trace('snapshot', { index, term: snapshot.term, installed: false });
        storage.compact(index - keptEntries);
      }
      done({ result: null });
    };
    setTimeout(() => storage.buildSnapshot(snapshot, onBuilt), snapshotDelayMs);
  }

  status() {
    return {
      isLeader: this.#isLeader,
      isCandidate: this.#role === 'pre-candidate' || this.#role === 'candidate',
      term: this.#term,
      leader: this.#leader,
      commitIndex: this.#commitIndex,
      boot: this.boot,
      lastIndex: this.#storage.lastIndex,
      snapshotIndex: this.#storage.snapshot.index,
      members: this.#config.members,
      membersCommitted: this.#isConfigCommitted,
    };
  }

  /** Handles a message from a peer. */
  receive(from, message) {
    this.#trace('receive', { from, ...tracedFieldsOf(message) });
    // These carry a term that may never begin.
    const isProspective = message.kind === 'request-prevote' || (message.kind === 'prevote' && message.granted);
    if (message.term > this.#term && !isProspective) {
      this.#storage.saveVote(message.term, null);
      this.#become('follower');
    }

    switch (message.kind) {
      case 'request-prevote':
        return this.#onRequestPrevote(from, message);
      case 'prevote':
        return this.#onPrevote(from, message);
      case 'request-vote':
        return this.#onRequestVote(from, message);
      case 'vote':
        return this.#onVote(from, message);
      case 'timeout-now':
        return this.#onTimeoutNow(message);
      case 'append-entries':
      case 'install-snapshot':
        return this.#onLeaderRequest(from, message);
      case 'append-accepted':
      case 'append-rejected':
      case 'chunk-stored':
        return this.#onResponse(from, message);
      default:
        throw new Error(`${from} sent a message of the unknown kind ${message.kind}`);
    }
  }

  // Elections (sections 3.4, 3.6.1 and 9.6)

  #resetElectionTimer() {
    clearTimeout(this.#electionTimer);
    this.#electionTimer = setTimeout(() => this.#onElectionTimeout(), minElectionTimeoutMs * (1 + Math.random()));
  }

  #onElectionTimeout() {
    this.#resetElectionTimer();
    // A node whose removal is uncommitted may have the only log that can win (section 4.2.2).
    const formerVoters = this.#isConfigCommitted ? [] : votersOf(this.#storage.configAt(this.#config.index - 1));
    if (!this.#isLeader && (this.#isVoter || formerVoters.includes(this.#self))) {
      this.#campaign('pre-candidate');
    }
  }

  /** The leader repeats this request until this node has its `last` entry, and so can win. */
  #onTimeoutNow({ term, last }) {
    if (term === this.#term && this.#storage.has(last) && this.#isVoter) {
      this.#campaign('candidate');
    }
  }

  #campaign(role) {
    const term = this.#term + 1;
    if (role === 'candidate') {
      this.#storage.saveVote(term, this.#self);
    }
    this.#become(role);
    this.#resetElectionTimer();
    this.#votes = new Set();

    const kind = role === 'candidate' ? 'request-vote' : 'request-prevote';
    for (const voter of this.#voters.filter((id) => id !== this.#self)) {
      this.#send(voter, kind, { term, index: this.#storage.lastIndex, lastTerm: this.#storage.lastTerm });
    }
    this.#countVote(this.#self);
  }

  /** The candidate need not be a known voter, since this node's configuration may be outdated. */
  #onRequestPrevote(candidate, request) {
    const hasLeader =
      this.#isLeader || (this.#leader !== null && elapsedMs(this.#leaderHeardMs) < minElectionTimeoutMs);
    const granted = request.term > this.#term && this.#isUpToDate(request) && !hasLeader;
    this.#send(candidate, 'prevote', { granted, term: granted ? request.term : this.#term });
  }

  #onRequestVote(candidate, request) {
    const { votedFor } = this.#storage;
    const canVote = votedFor === null || votedFor === candidate;
    const granted = request.term === this.#term && this.#isUpToDate(request) && canVote;
    if (granted) {
      this.#storage.saveVote(this.#term, candidate);
      this.#resetElectionTimer();
    }
    this.#send(candidate, 'vote', { granted });
  }

  #isUpToDate(request) {
    const { lastIndex, lastTerm } = this.#storage;
    return request.lastTerm > lastTerm || (request.lastTerm === lastTerm && request.index >= lastIndex);
  }

  #onPrevote(voter, { term, granted }) {
    if (granted && this.#role === 'pre-candidate' && term === this.#term + 1) {
      this.#countVote(voter);
    }
  }

  #onVote(voter, { term, granted }) {
    if (granted && this.#role === 'candidate' && term === this.#term) {
      this.#countVote(voter);
    }
  }

  #countVote(voter) {
    this.#votes.add(voter);
    if (!this.#hasMajority((id) => this.#votes.has(id))) {
      return;
    }
    if (this.#role === 'pre-candidate') {
      this.#campaign('candidate');
    } else {
      this.#lead();
    }
  }

  #lead() {
    this.#become('leader');
    this.#leader = this.#self;
    this.#round = 0;
    this.#progress = new Map();
    this.#trackPeers();

    // Committing this no-op also commits entries of earlier terms, without waiting for a client.
    this.propose({}, () => {});
  }

  // Replication on the leader (sections 3.5, 3.6.2 and 6.2)

  #trackPeers() {
    const peers = this.#config.members.filter(({ id }) => id !== this.#self);
    const nextIndex = this.#storage.lastIndex + 1;
    this.#progress = new Map(peers.map(({ id }) => [id, this.#progress.get(id) ?? new Progress(nextIndex)]));
  }

  #heartbeat() {
    const isAlive = (id) => id === this.#self || elapsedMs(this.#progress.get(id).heardMs) < 2 * minElectionTimeoutMs;
    if (!this.#hasMajority(isAlive)) {
      return this.#become('follower');
    }
    for (const peer of this.#progress.keys()) {
      this.#replicateTo(peer);
    }

    if (this.#transfer !== null && performance.now() > this.#transfer.untilMs) {
      this.#transfer = null;
    }
    if (this.#transfer !== null) {
      this.#send(this.#transfer.to, 'timeout-now', { last: { index: this.#storage.lastIndex, term: this.#term } });
    }
  }

  /** Peers that are silent or being repaired get only heartbeats. */
  #replicateToAll() {
    for (const [peer, { sending, isProbing, heardMs }] of this.#progress) {
      if (sending === null && !isProbing && elapsedMs(heardMs) < minElectionTimeoutMs) {
        this.#replicateTo(peer);
      }
    }
  }

  #replicateTo(peer) {
    const progress = this.#progress.get(peer);
    if (progress.nextIndex <= this.#storage.base.index) {
      return this.#sendChunk(peer, progress);
    }

    const prev = { index: progress.nextIndex - 1, term: this.#storage.termAt(progress.nextIndex - 1) };
    const entries = this.#storage.entriesAfter(prev.index, maxEntriesPerMessage);
    const index = prev.index + entries.length;
    progress.sending = null;
    if (!progress.isProbing) {
      // Assume that the message will arrive. If it does not, the peer rejects the next one.
      progress.nextIndex = index + 1;
    }
    this.#send(peer, 'append-entries', { prev, entries, index, commit: this.#commitIndex, round: this.#round });
  }

  #sendChunk(peer, progress) {
    // A newer snapshot must not restart a transfer that has begun, or that may never end.
    if (progress.sending === null || progress.sending.offset === 0) {
      const { snapshot } = this.#storage;
      progress.sending = { index: snapshot.index, text: JSON.stringify(snapshot), offset: 0 };
    }
    const { index, text, offset } = progress.sending;
    const chunk = text.slice(offset, offset + Math.max(minChunkBytes, Math.floor(text.length / chunksPerSnapshot)));
    this.#send(peer, 'install-snapshot', { index, offset, chunk, size: text.length, round: this.#round });
  }

  #onResponse(peer, response) {
    // The rejection of an earlier term's request has the current term, but must not confirm a read.
    if (!this.#isLeader || response.term !== this.#term || response.requestTerm !== this.#term) {
      return;
    }
    const progress = this.#progress.get(peer);
    if (progress === undefined) {
      // The peer has been removed since the request.
      return;
    }

    progress.heardMs = performance.now();
    progress.round = Math.max(progress.round, response.round);
    if (response.kind === 'append-accepted') {
      this.#onAppendAccepted(peer, progress, response);
    } else if (response.kind === 'append-rejected') {
      this.#onAppendRejected(peer, progress, response);
    } else {
      this.#onChunkStored(peer, progress, response);
    }
    this.#advance();
  }

  #onAppendAccepted(peer, progress, { index }) {
    const hasAdvanced = index > progress.matchIndex;
    progress.matchIndex = Math.max(progress.matchIndex, index);
    if (progress.nextIndex <= progress.matchIndex + 1) {
      progress.nextIndex = progress.matchIndex + 1;
      progress.isProbing = false;
    }
    if (progress.sending !== null && index >= progress.sending.index) {
      progress.sending = null;
    }
    if (hasAdvanced && progress.sending === null && progress.nextIndex <= this.#storage.lastIndex) {
      this.#replicateTo(peer);
    }
  }

  #onAppendRejected(peer, progress, { retryAfter }) {
    const nextIndex = Math.max(progress.matchIndex, retryAfter) + 1;
    if (nextIndex < progress.nextIndex) {
      progress.nextIndex = nextIndex;
      progress.isProbing = true;
      this.#replicateTo(peer);
    }
  }

  /** The offset falls if the peer has restarted. */
  #onChunkStored(peer, { sending }, { index, offset }) {
    if (index === sending?.index && offset !== sending.offset) {
      sending.offset = offset;
      this.#replicateTo(peer);
    }
  }

  /** Commits the entries that a majority has stored, and serves the reads that it has confirmed. */
  #advance() {
    const matchIndexes = this.#voters.map((id) => this.#matchIndexOf(id)).sort((a, b) => b - a);
    const index = matchIndexes[Math.floor(matchIndexes.length / 2)];
    // An entry of an earlier term can be overwritten even if a majority has it (figure 3.7).
    if (this.#storage.termAt(index) === this.#term) {
      this.#commitTo(index);
    }

    // A new leader's commit index may be stale until it has committed an entry of its own.
    if (!this.#hasCommittedInTerm) {
      return;
    }
    while (this.#pendingReads.length > 0 && this.#isConfirmed(this.#pendingReads[0])) {
      const { id, query, done } = this.#pendingReads.shift();
      this.#trace('read', { id, index: this.#commitIndex });
      done({ result: query(this.state) });
    }
    if (!this.#isVoter && this.#isConfigCommitted) {
      this.#become('follower');
    }
  }

  #matchIndexOf(id) {
    return id === this.#self ? this.#storage.durableIndex : this.#progress.get(id).matchIndex;
  }

  /** Returns whether a majority still followed this leader after the read arrived. */
  #isConfirmed(read) {
    return this.#hasMajority((id) => id === this.#self || this.#progress.get(id).round >= read.round);
  }

  // Replication on a follower (sections 3.5 and 5.1)

  #onLeaderRequest(leader, request) {
    const respond = (kind, fields) =>
      this.#send(leader, kind, { ...fields, round: request.round, requestTerm: request.term });
    if (request.term < this.#term) {
      return respond('append-rejected', { retryAfter: this.#storage.lastIndex });
    }
    if (this.#role !== 'follower') {
      this.#become('follower');
    }
    this.#leader = leader;
    this.#leaderHeardMs = performance.now();
    this.#resetElectionTimer();

    if (request.kind === 'append-entries') {
      this.#onEntries(request, respond);
    } else {
      this.#onChunk(request, respond);
    }
  }

  /** `index` is that of the request's last entry. */
  #onEntries({ prev, entries, index, commit }, respond) {
    const storage = this.#storage;
    if (prev.index < storage.snapshot.index) {
      // The snapshot covers only committed entries, which every later leader has too.
      return respond('append-accepted', { index: storage.snapshot.index });
    }
    if (!storage.has(prev)) {
      const retryAfter = prev.index > storage.lastIndex ? storage.lastIndex : this.#commitIndex;
      return respond('append-rejected', { retryAfter });
    }

    // Only a conflict truncates the log. A late request must not remove acknowledged entries.
    const firstNew = entries.findIndex((entry, offset) => storage.termAt(prev.index + 1 + offset) !== entry.term);
    if (firstNew >= 0) {
      this.#append(prev.index + 1 + firstNew, entries.slice(firstNew));
    }

    // Entries after `index` may still differ from the leader's.
    const storedIndex = Math.min(index, storage.durableIndex);
    this.#commitTo(Math.min(commit, storedIndex));
    if (storedIndex < index) {
      this.#pendingAck = { index, respond };
    }
    // A heartbeat does not wait for the disk, so that a slow one does not depose the leader.
    if (storedIndex === index || firstNew < 0) {
      respond('append-accepted', { index: storedIndex });
    }
  }

  #onChunk({ index, offset, chunk, size }, respond) {
    if (index <= Math.min(this.#commitIndex, this.#storage.durableIndex)) {
      return respond('append-accepted', { index });
    }
    // A former leader may have committed entries that it is still syncing.
    if (index <= this.#commitIndex) {
      return;
    }

    // All snapshots at one index have the same text, so a new leader can continue a transfer.
    if (this.#incoming?.index !== index) {
      this.#incoming = { index, text: '' };
    }
    if (offset === this.#incoming.text.length) {
      this.#incoming.text += chunk;
    }
    if (this.#incoming.text.length < size) {
      return respond('chunk-stored', { index, offset: this.#incoming.text.length });
    }
    this.#installSnapshot(JSON.parse(this.#incoming.text));
    this.#incoming = null;
    respond('append-accepted', { index });
  }

  #installSnapshot(snapshot) {
    this.#storage.installSnapshot(snapshot);
    this.#trace('snapshot', { index: snapshot.index, term: snapshot.term, installed: true });
    this.#restoreSnapshot();
    // The configuration in use may have gone with the log.
    this.#adoptLatestConfig();
  }

  // All roles

  get #term() {
    return this.#storage.term;
  }

  get #isLeader() {
    return this.#role === 'leader';
  }

  get #voters() {
    return votersOf(this.#config);
  }

  get #isVoter() {
    return this.#voters.includes(this.#self);
  }

  get #isConfigCommitted() {
    return this.#config.index <= this.#commitIndex;
  }

  get #hasCommittedInTerm() {
    return this.#storage.termAt(this.#commitIndex) === this.#term;
  }

  #hasMajority(agrees) {
    return this.#voters.filter(agrees).length > this.#voters.length / 2;
  }

  #send(to, kind, fields) {
    const message = { kind, term: this.#term, ...fields };
    this.#trace('send', { to, ...tracedFieldsOf(message) });
    this.#transmit(to, message);
  }

  #become(role) {
    this.#role = role;
    this.#leader = null;
    this.#pendingAck = null;
    this.#transfer = null;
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
    this.#trace('append', { index, entries: entries.map(tracedEntryOf) });
    if (index <= this.#config.index || entries.some(({ members }) => members !== undefined)) {
      this.#adoptLatestConfig();
    }
  }

  #onDurable(index) {
    const { snapshot, durableIndex } = this.#storage;
    if (index >= snapshot.index) {
      this.#trace('durable', { index });
    }
    if (this.#isLeader) {
      this.#advance();
    }

    const ack = this.#pendingAck;
    if (ack !== null) {
      this.#pendingAck = ack.index > durableIndex ? ack : null;
      ack.respond('append-accepted', { index: Math.min(ack.index, durableIndex) });
    }
  }

  #adoptLatestConfig() {
    this.#config = this.#storage.configAt(this.#storage.lastIndex);
    this.#trace('members', { members: this.#config.members });
    if (this.#isLeader) {
      this.#trackPeers();
    }
  }

  #commitTo(index) {
    if (index <= this.#commitIndex) {
      return;
    }
    this.#trace('commit', { commitIndex: index, term: this.#term });
    while (this.#commitIndex < index) {
      this.#commitIndex++;
      const result = applyCommand(this.state, this.#storage.entryAt(this.#commitIndex));
      this.#pendingWrites.get(this.#commitIndex)?.({ result });
      this.#pendingWrites.delete(this.#commitIndex);
    }

    if (index - this.#storage.snapshot.index >= entriesPerSnapshot) {
      this.takeSnapshot(trailingEntries);
    }
  }

  #restoreSnapshot() {
    this.state = copyState(this.#storage.snapshot);
    this.#commitIndex = this.#storage.snapshot.index;
  }
}

/** What a leader knows about a peer. */
class Progress {
  matchIndex = 0;
  /** The latest round that the peer has echoed. */
  round = 0;
  heardMs = performance.now();
  /** Whether the leader is still looking for the entry up to which the logs match. */
  isProbing = false;
  /** The `index` and `text` of the snapshot being sent, and the `offset` of its next chunk. */
  sending = null;

  constructor(nextIndex) {
    this.nextIndex = nextIndex;
  }
}

/** Returns the nodes whose roles differ: new voters first, and the leader last. */
function changedMembers(current, wanted, leader) {
  const roleIn = (members, id) => members.find((member) => member.id === id)?.role;
  const rankOf = (id) => (roleIn(wanted, id) === 'voter' ? -1 : Number(id === leader));
  const ids = new Set([...current, ...wanted].map(({ id }) => id));
  return [...ids].filter((id) => roleIn(current, id) !== roleIn(wanted, id)).sort((a, b) => rankOf(a) - rankOf(b));
}

function votersOf({ members }) {
  return members.filter(({ role }) => role === 'voter').map(({ id }) => id);
}

function elapsedMs(sinceMs) {
  return performance.now() - sinceMs;
}

function tracedFieldsOf({ kind, term, index, lastTerm, granted, entries }) {
  return { kind, term, index, lastTerm, granted, entries: entries?.length };
}

function tracedEntryOf(entry) {
  return { term: entry.term, summary: describeCommand(entry), members: entry.members };
}
