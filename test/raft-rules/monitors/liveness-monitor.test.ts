import { describe } from 'vitest';
import { LivenessMonitor } from '../../../src/raft-rules/monitors/liveness-monitor.ts';
import { members } from '../../raft/protocol/setup.ts';
import { pairsFor, repeat } from './pairs.ts';
import {
  type Change,
  candidate,
  configured,
  failure,
  follower,
  lag,
  leader,
  preCandidate,
  receive,
  send,
  sendingSnapshot,
  stepsOf,
  three,
  timeout,
  transferTo,
} from './steps.ts';

const pair = pairsFor((report) => (initial?: Change) => stepsOf(new LivenessMonitor('n1', report), initial));

describe('a voter', () => {
  pair(
    'stalled: in term 2, n1 receives TimeoutNow from n2, but does not start an election',
    { wrong: 2, allowed: [1] },
    (start, term) => start()({}, receive('n2', 'timeout-now', { term })),
  );
  pair(
    'spurious-election: in term 2, n1 grants n2 a vote, although it has a leader',
    {
      wrong: { atMs: 1099, transfer: false },
      allowed: [
        { atMs: 1100, transfer: false },
        { atMs: 1099, transfer: true },
      ],
    },
    (start, { atMs, transfer }) => {
      const step = start({ config: { checkQuorum: true, minElectionTimeoutMs: 100 } });
      step({}, receive('n3', 'append-entries'));
      step({}, receive('n2', 'request-vote', { transfer }, atMs), send('n2', 'vote'));
    },
  );
  pair(
    'spurious-rejection: in term 2, n1 denies n2 a prevote, although it has neither a leader nor a more up-to-date log',
    { wrong: {}, allowed: [{ lastLogIndex: 1 }, { lastLogIndex: 9, lastLogTerm: 1 }, { term: 2 }] },
    (start, fields) => start()({}, receive('n2', 'request-prevote', { term: 3, ...fields })),
  );
  pair(
    'spurious-rejection: in term 2, n1 denies n2 a vote, although it has neither a leader nor a more up-to-date log',
    { wrong: 'n2', allowed: ['n3'] },
    (start, votedFor) => start({ votedFor })({}, receive('n2', 'request-vote')),
  );
});

describe('a candidate', () => {
  pair(
    'stalled: in term 2, n1 has a majority of pre-votes, but does not start an election',
    { wrong: { term: 3 }, allowed: [{ term: 2 }, { term: 3, granted: false }] },
    (start, fields) => start({ role: preCandidate })({}, receive('n2', 'prevote', fields)),
  );
  pair(
    'spurious-election: in term 3, n1 starts an election without a majority of pre-votes',
    { wrong: timeout, allowed: [receive('n2', 'prevote', { term: 3 }), receive('n2', 'timeout-now')] },
    (start, event) => start({ config: { preVote: true } })({ term: 3, role: candidate }, event),
  );
  pair(
    'stalled: in term 2, n1 has a majority of votes, but does not become leader',
    { wrong: 1, allowed: [0] },
    (start, durableWrite) => {
      const step = start({ role: { name: 'candidate', votes: [], selfVoteWrite: 1 } });
      step({ durableWrite }, receive('n2', 'vote'));
    },
  );
});

describe('a leader at its quorum check', () => {
  pair(
    'spurious-election: in term 2, n1 steps down, although a majority has responded since its last quorum check',
    { wrong: { prevLogIndex: 1 }, allowed: [{ prevLogIndex: 0 }, { term: 1 }] },
    (start, fields) => {
      const step = start({ role: leader() });
      step({}, receive('n2', 'append-rejected', fields));
      step({ role: follower(null) }, timeout);
    },
  );
  pair(
    'stalled: in term 2, n1 still blocks requests for a leadership transfer after an election timeout',
    { wrong: transferTo('n2'), allowed: [null] },
    (start, transfer) =>
      start({ role: leader({ transfer: transferTo('n2') }) })({ role: leader({ transfer }) }, timeout),
  );
  pair(
    'stalled: in term 2, n1 stays leader, although no majority has responded in 3 election timeouts',
    {
      wrong: { checks: 3, checkQuorum: true },
      allowed: [
        { checks: 2, checkQuorum: true },
        { checks: 3, checkQuorum: false },
      ],
    },
    (start, { checks, checkQuorum }) => {
      const step = start({ role: leader(), config: { checkQuorum } });
      repeat(checks, () => step({}, timeout));
    },
  );
});

describe('a leader that replicates', () => {
  pair(
    'stalled: in term 2, n1 does not commit entry 2, although it knows that a majority has stored it',
    {
      wrong: { match: 2, durableIndex: 2 },
      allowed: [
        { match: 1, durableIndex: 2 },
        { match: 2, durableIndex: 1 },
      ],
    },
    (start, { match, durableIndex }) => start({ role: leader({ n2: { match } }), durableIndex })(),
  );
  pair(
    'current-term: in term 2, n1 counts a response from n2 for a heartbeat round that has not begun',
    { wrong: 5, allowed: [4] },
    (start, round) => start({ role: leader({ round: 4, n2: { round } }) })(),
  );
  pair(
    'stalled: in term 2, n1 continues to send its snapshot from byte 50, although n2 has received 25 bytes',
    { wrong: { received: 25 }, allowed: [{ received: 50 }, { received: 25, index: 8 }] },
    (start, fields) => {
      const step = start({ role: leader({ n2: { mode: sendingSnapshot(9, 50) } }) });
      step({}, receive('n2', 'snapshot-ack', fields));
    },
  );

  for (const wrong of [
    { match: 0 },
    { applyLag: lag(5) },
    { applyLag: { ...lag(4), isFull: true } },
    { applyLag: { ...lag(4), isRestoring: true } },
  ]) {
    pair(
      'stalled: in term 2, n1 promotes n3 to voter before it has caught up',
      { wrong, allowed: [{}, { applyLag: lag(4) }] },
      (start, progress) => {
        const step = start({ role: leader({ n3: { match: 1, ...progress } }), config: { maxEntriesPerMessage: 4 } });
        const configurations = configured({ 0: three, 3: members('n1', 'n2', ['n3', 'incoming']) });
        step({ log: [1, 2, 2], configurations }, receive('n3', 'append-accepted'));
      },
    );
  }
});

describe('a leader that has committed its whole log', () => {
  // Only a wrong count of bytes leaves a backlog here. A negative limit has the same effect.
  pair(
    'stalled: in term 2, n1 rejects new messages, although its whole log is committed and durable',
    { wrong: 2, allowed: [1] },
    (start, durableIndex) =>
      start({ role: leader(), commitIndex: 2, durableIndex, config: { maxUncommittedBytes: -1 } })(),
  );
  pair(
    'stalled: in term 2, n1 has committed a joint configuration, but does not leave it',
    { wrong: 2, allowed: [1] },
    (start, commitIndex) => {
      const configurations = configured({ 2: members('n1', 'n2', ['n3', 'outgoing']) });
      start({ role: leader(), commitIndex, configurations })();
    },
  );
  pair(
    'stalled: in term 2, n1 stays leader, although it has committed its own removal from the voters',
    { wrong: 2, allowed: [1] },
    (start, commitIndex) =>
      start({ role: leader(), commitIndex, configurations: configured({ 2: members('n2', 'n3') }) })(),
  );
  pair(
    'stalled: in term 2, n1 does not send TimeoutNow to n2, although that node has caught up',
    { wrong: { match: 2 }, allowed: [{ match: 1 }, { match: 2, applyLag: lag(1) }] },
    (start, n2) => start({ role: leader({ n2, transfer: transferTo('n2') }), commitIndex: 2 })(),
  );
});

describe('an unknown outcome', () => {
  pair(
    'spurious-error: in term 2, n1 reports an unknown outcome (leadership-lost) for a request, although the outcome can be determined',
    { wrong: leader(), allowed: [follower(null)] },
    (start, role) => start({ role: leader() })({ role }, failure('leadership-lost', false)),
  );
  pair(
    'spurious-error: in term 2, n1 reports an unknown outcome (overloaded) for a request, although the outcome can be determined',
    { wrong: failure('overloaded', false), allowed: [failure('overloaded', true), failure('session-expired', false)] },
    (start, reply) => start()({}, reply),
  );
});
