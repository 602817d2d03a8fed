// A set replicated with a minimal Raft that keeps everything in memory. Only the leader serves
// clients. With STYLE=bad-vote, a node refuses its vote to a shorter log even if that has a newer
// last term. That loses nothing, but two nodes whose logs have diverged in this way refuse each
// other forever.
import { httpError, serve } from './serve.js';

const { STYLE, SELF, PEERS, PORT } = process.env;
const peers = PEERS.split(',');
const majority = Math.floor((peers.length + 1) / 2) + 1;
const log = [{ term: 0 }];
/** The requests that wait for an entry to be committed, by its index. */
const waiting = new Map();
let term = 0;
let votedFor = null;
let commitIndex = 0;
let electionTimer;
/** On a leader, the next and the last replicated index of each peer. Null on other nodes. */
let progress = null;

async function call(peer, method, message) {
  const request = { method: 'POST', body: JSON.stringify([message]), signal: AbortSignal.timeout(300) };
  const response = await fetch(`http://${peer}:${PORT}/${method}`, request)
    .then((answer) => answer.json())
    .catch(() => null);
  if (response !== null) {
    seeTerm(response.term);
  }
  return term === message.term ? response : null;
}

function seeTerm(other) {
  if (other > term) {
    term = other;
    votedFor = null;
    progress = null;
  }
}

function resetElectionTimer() {
  clearTimeout(electionTimer);
  electionTimer = setTimeout(campaign, 600 + 600 * Math.random());
}

function campaign() {
  resetElectionTimer();
  if (progress !== null) {
    return;
  }
  term = term + 1;
  votedFor = SELF;
  let votes = 1;
  const message = { term, candidate: SELF, length: log.length, lastTerm: log.at(-1).term };
  for (const peer of peers) {
    void call(peer, 'vote', message).then((response) => {
      if (response?.isGranted && ++votes === majority) {
        lead();
      }
    });
  }
}

function lead() {
  progress = new Map(peers.map((peer) => [peer, { next: log.length, match: 0 }]));
  log.push({ term });
  for (const peer of peers) {
    void replicate(peer, progress);
  }
}

async function replicate(peer, leadership) {
  const follower = leadership.get(peer);
  while (progress === leadership) {
    const previous = follower.next - 1;
    const entries = log.slice(follower.next);
    const response = await call(peer, 'append', {
      term,
      previous,
      previousTerm: log[previous].term,
      entries,
      commit: commitIndex,
    });
    if (response !== null) {
      follower.next = response.next;
    }
    if (response?.isAccepted) {
      follower.match = response.next - 1;
      const index = [...leadership.values()].map(({ match }) => match).sort((a, b) => b - a)[majority - 2];
      if (log[index].term === term) {
        commitUpTo(index);
      }
    }
    await new Promise((resolve) => setTimeout(resolve, 80));
  }
}

function commitUpTo(index) {
  while (commitIndex < index) {
    waiting.get(++commitIndex)?.();
  }
}

async function propose(fields) {
  if (progress === null) {
    throw httpError(421);
  }
  const entry = { term, ...fields };
  const index = log.push(entry) - 1;
  await new Promise((resolve) => waiting.set(index, resolve));
  if (log[index] !== entry) {
    throw httpError(500);
  }
  return log.slice(0, index);
}

serve({
  vote: (message) => {
    seeTerm(message.term);
    const lastTerm = log.at(-1).term;
    const isLongEnough = message.length >= log.length;
    const isUpToDate =
      STYLE === 'bad-vote'
        ? message.lastTerm >= lastTerm && isLongEnough
        : message.lastTerm > lastTerm || (message.lastTerm === lastTerm && isLongEnough);
    const isGranted = message.term === term && isUpToDate && (votedFor ?? message.candidate) === message.candidate;
    if (isGranted) {
      votedFor = message.candidate;
      resetElectionTimer();
    }
    return { term, isGranted };
  },
  append: ({ term: leaderTerm, previous, previousTerm, entries, commit }) => {
    seeTerm(leaderTerm);
    if (leaderTerm < term) {
      return { term };
    }
    resetElectionTimer();
    if (log[previous]?.term !== previousTerm) {
      return { term, next: commitIndex + 1 };
    }
    for (const [offset, entry] of entries.entries()) {
      const index = previous + 1 + offset;
      if (log[index]?.term !== entry.term) {
        log.splice(index, log.length, entry);
      }
    }
    commitUpTo(Math.min(commit, previous + entries.length));
    return { term, isAccepted: true, next: previous + entries.length + 1 };
  },
  status: () => ({ isLeader: progress !== null, term, commitIndex, lastIndex: log.length - 1 }),
  add: async (set, element) => void (await propose({ set, element })),
  read: async (set) => (await propose({})).filter((entry) => entry.set === set).map(({ element }) => element),
});
resetElectionTimer();
