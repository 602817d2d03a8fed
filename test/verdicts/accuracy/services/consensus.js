// A minimal Raft with a durable log, of which a process may run several. It has no snapshots.
import { appendFileSync, closeSync, fsyncSync, openSync, readFileSync, truncateSync } from 'node:fs';
import { httpError } from './serve.js';

const electionMs = 600;
const heartbeatMs = 200;

/** Calls a method of serve.js on another machine. Resolves to null if that fails. */
export function call(address, method, args, timeoutMs) {
  const request = { method: 'POST', body: JSON.stringify(args), signal: AbortSignal.timeout(timeoutMs) };
  return fetch(`http://${address}/${method}`, request)
    .then(async (response) => {
      const body = await response.json();
      return response.ok ? body : null;
    })
    .catch(() => null);
}

/** One member of a group. Its server must pass `vote` and `append` on, which name the group. */
export class Member {
  /** The member that this one follows, or null. */
  leader = null;
  #settings;
  #file;
  #log = [{ term: 0 }];
  #term = 0;
  #votedFor = null;
  #commitIndex = 0;
  #heardAt = -Infinity;
  #timer;
  /** On a leader, what it knows of each peer. Null on other members. */
  #followers = null;
  /** The requests that wait for an entry to be committed, by its index. */
  #waiting = new Map();

  /** `members` are host names, of which the first is usually elected at the start. */
  constructor({ group, self, members, port, mayLead = true }) {
    this.#settings = { group, self, members, port, mayLead, peers: members.filter((name) => name !== self) };
    this.#restore(`/data/${group}`);
    this.#resetTimer(members[0] === self ? 0 : 2 * electionMs);
  }

  status() {
    const isLeader = this.#followers !== null;
    const indexes = { commitIndex: this.#commitIndex, lastIndex: this.#log.length - 1 };
    return { isLeader, leader: this.leader, term: this.#term, ...indexes };
  }

  /** Commits an entry, and resolves to the log up to it. Status 421 means that nothing was done. */
  async propose(fields) {
    if (this.#followers === null) {
      throw Object.assign(httpError(421), { message: this.leader ?? '' });
    }
    const entry = { term: this.#term, ...fields };
    const index = this.#log.length;
    this.#store(index, [entry]);
    if (!(await new Promise((resolve) => this.#waiting.set(index, resolve)))) {
      throw httpError(503);
    }
    return this.#log.slice(0, index + 1);
  }

  vote({ term, candidate, length, lastTerm }) {
    // A candidate that only lacks its link to the leader must not depose it.
    if (performance.now() - this.#heardAt < electionMs) {
      return { term: this.#term };
    }
    this.#seeTerm(term);
    const ownTerm = this.#log.at(-1).term;
    const isUpToDate = lastTerm > ownTerm || (lastTerm === ownTerm && length >= this.#log.length);
    const isGranted = term === this.#term && isUpToDate && (this.#votedFor ?? candidate) === candidate;
    if (isGranted) {
      this.#votedFor = candidate;
      this.#store();
      this.#resetTimer();
    }
    return { term: this.#term, isGranted };
  }

  append({ term, leader, previous, previousTerm, entries, commit }) {
    this.#seeTerm(term);
    if (term < this.#term) {
      return { term: this.#term };
    }
    this.leader = leader;
    this.#heardAt = performance.now();
    this.#resetTimer();
    if (this.#log[previous]?.term !== previousTerm) {
      return { term, next: this.#commitIndex + 1 };
    }
    const firstNew = entries.findIndex((entry, offset) => this.#log[previous + 1 + offset]?.term !== entry.term);
    if (firstNew >= 0) {
      this.#store(previous + 1 + firstNew, entries.slice(firstNew));
    }
    this.#commitUpTo(Math.min(commit, previous + entries.length));
    return { term, isAccepted: true, next: previous + entries.length + 1 };
  }

  #restore(path) {
    this.#file = openSync(path, 'a');
    const folder = openSync('/data', 'r');
    fsyncSync(folder);
    closeSync(folder);
    // A crash may have torn the last line.
    const lines = readFileSync(path, 'latin1').split('\n').slice(0, -1);
    truncateSync(
      path,
      lines.reduce((size, line) => size + line.length + 1, 0),
    );
    for (const { term, votedFor, index, entries } of lines.map((line) => JSON.parse(line))) {
      this.#term = term;
      this.#votedFor = votedFor;
      this.#log.splice(index, Infinity, ...entries);
    }
  }

  /** Replaces the log from `index` on, and syncs that, the term and the vote. */
  #store(index = this.#log.length, entries = []) {
    this.#log.splice(index, Infinity, ...entries);
    appendFileSync(this.#file, `${JSON.stringify({ term: this.#term, votedFor: this.#votedFor, index, entries })}\n`);
    fsyncSync(this.#file);
    for (const follower of this.#followers ?? []) {
      follower.wake?.();
    }
  }

  #seeTerm(term) {
    if (term > this.#term) {
      this.#term = term;
      this.#votedFor = null;
      this.#resign();
      this.#store();
    }
  }

  #resign() {
    this.#followers = null;
    this.leader = null;
    for (const resolve of this.#waiting.values()) {
      resolve(false);
    }
    this.#waiting.clear();
  }

  #resetTimer(leastMs = electionMs) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#onTimeout(), leastMs + electionMs * Math.random());
  }

  #isMajority(peerCount) {
    return 2 * (peerCount + 1) > this.#settings.members.length;
  }

  #onTimeout() {
    this.#resetTimer();
    const answering = this.#followers?.filter(({ answeredAt }) => performance.now() - answeredAt < 2 * electionMs);
    if (answering === undefined || !this.#isMajority(answering.length)) {
      this.#resign();
      if (this.#settings.mayLead) {
        this.#campaign();
      }
    }
  }

  /** Resolves to null if there is no response, or the message's term is over. */
  async #send(peer, method, message) {
    const { group, port } = this.#settings;
    const response = await call(`${peer}:${port}`, method, [group, message], electionMs);
    this.#seeTerm(response?.term ?? 0);
    return this.#term === message.term ? response : null;
  }

  #campaign() {
    const { self, peers } = this.#settings;
    this.#term++;
    this.#votedFor = self;
    this.#store();
    const message = { term: this.#term, candidate: self, length: this.#log.length, lastTerm: this.#log.at(-1).term };
    let votes = 0;
    for (const peer of peers) {
      void this.#send(peer, 'vote', message).then((response) => {
        if (response?.isGranted && this.#isMajority(++votes) && !this.#isMajority(votes - 1)) {
          this.#lead();
        }
      });
    }
  }

  #lead() {
    const { self, peers } = this.#settings;
    this.leader = self;
    this.#followers = peers.map((name) => ({ name, next: this.#log.length, match: 0, answeredAt: performance.now() }));
    this.#store(this.#log.length, [{ term: this.#term }]);
    for (const follower of this.#followers) {
      void this.#replicate(follower, this.#followers);
    }
  }

  async #replicate(follower, followers) {
    while (this.#followers === followers) {
      const previous = follower.next - 1;
      const response = await this.#send(follower.name, 'append', {
        term: this.#term,
        leader: this.leader,
        previous,
        previousTerm: this.#log[previous].term,
        entries: this.#log.slice(follower.next),
        commit: this.#commitIndex,
      });
      if (response !== null) {
        Object.assign(follower, { next: response.next, answeredAt: performance.now() });
      }
      if (response?.isAccepted) {
        const index = response.next - 1;
        follower.match = index;
        const copies = followers.filter(({ match }) => match >= index).length;
        if (this.#isMajority(copies) && this.#log[index].term === this.#term) {
          this.#commitUpTo(index);
        }
      }
      if (response === null || follower.next === this.#log.length) {
        await new Promise((resolve) => {
          follower.wake = response === null ? null : resolve;
          setTimeout(resolve, heartbeatMs);
        });
      }
    }
  }

  #commitUpTo(index) {
    while (this.#commitIndex < index) {
      this.#waiting.get(++this.#commitIndex)?.(true);
      this.#waiting.delete(this.#commitIndex);
    }
  }
}
