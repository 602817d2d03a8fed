import { describe } from 'vitest';
import { StepMonitor } from '../../../src/raft-rules/monitors/step-monitor.ts';
import { StateLog } from '../../../src/raft-rules/state-log.ts';
import { members } from '../../raft/protocol/setup.ts';
import { pairsFor } from './pairs.ts';
import {
  type Change,
  configurationEntry,
  configured,
  follower,
  leader,
  persist,
  preCandidate,
  receive,
  resetTimer,
  send,
  snapshotAt,
  stateOf,
  stepsOf,
  three,
  timeout,
} from './steps.ts';

/** Starts n1 at 0 ms. Its disk can be read if the test gives the terms of the entries on it. */
const pair = pairsFor((report) => (initial: Change = {}, disk?: readonly number[]) => {
  const storedLog = () => (disk === undefined ? null : new StateLog(stateOf({ log: disk })));
  return stepsOf(new StepMonitor('n1', 0, report, storedLog), initial);
});

describe('terms', () => {
  pair(
    'current-term: n1 stays in term 2, although n2 sent it commit for term 3',
    { wrong: 2, allowed: [3] },
    (start, term) => start()({ term }, receive('n2', 'commit', { term: 3 })),
  );
  pair(
    'current-term: n1 stays in term 2, although n2 sent it prevote for term 3',
    { wrong: false, allowed: [true] },
    (start, granted) => start()({}, receive('n2', 'prevote', { term: 3, granted })),
  );
  pair(
    'current-term: n1 stays in term 2, although n2 sent it request-vote for term 3',
    { wrong: true, allowed: [false] },
    (start, transfer) => start()({}, receive('n2', 'request-vote', { term: 3, transfer })),
  );
  pair(
    'current-term: n1 is in term 2, but acts on the commit message from n2 for term 1',
    { wrong: 1, allowed: [2] },
    (start, term) => start()({ lastContactMs: 1000 }, receive('n2', 'commit', { term })),
  );
  pair(
    'current-term: n1 is in term 2, but acts on the request-prevote message from n2 for term 3',
    { wrong: [resetTimer], allowed: [[]] },
    (start, effects) => start()({}, receive('n2', 'request-prevote', { term: 3 }), ...effects),
  );
});

describe('the election timer', () => {
  const asLearner = configured({ 0: members(['n1', 'learner'], 'n2') });

  pair(
    'election-timer: n1 has no election timer after its timeout',
    { wrong: [], allowed: [[resetTimer]] },
    (start, effects) => start()({ role: preCandidate }, timeout, ...effects),
  );
  pair(
    'election-timer: n1 is a voter, but does not start an election after its timeout',
    { wrong: configured({ 0: three }), allowed: [asLearner] },
    (start, configurations) => start({ configurations })({}, timeout, resetTimer),
  );
  pair(
    'election-timer: n1 is not a voter, but starts an election',
    { wrong: asLearner, allowed: [configured({ 0: three, 2: members('n2', 'n3') })] },
    (start, configurations) => start({ configurations })({ role: preCandidate }, timeout, resetTimer),
  );
  pair(
    'election-timer: n1 receives AppendEntries from leader n2, but does not reset its election timer',
    { wrong: 2, allowed: [1] },
    (start, term) => start()({}, receive('n2', 'append-entries', { term })),
  );
  pair(
    'election-timer: n1 denies n2 its vote, but resets its election timer',
    { wrong: false, allowed: [true] },
    (start, granted) => start()({}, receive('n2', 'request-vote'), send('n2', 'vote', { granted }), resetTimer),
  );
});

describe('leases', () => {
  pair(
    'current-leader: n1 votes in term 3, 89 ms after it started or heard from a leader, although a lease lasts 90 ms',
    {
      wrong: { atMs: 1089, transfer: false },
      allowed: [
        { atMs: 1090, transfer: false },
        { atMs: 1089, transfer: true },
      ],
    },
    (start, { atMs, transfer }) => {
      const step = start({ config: { leaseMs: 90 } });
      step({ role: follower('n3') }, receive('n3', 'append-entries'), resetTimer);
      step({ term: 3, votedFor: 'n2' }, receive('n2', 'request-vote', { term: 3, transfer }, atMs));
    },
  );
  pair(
    'current-leader: n1 has a lease in term 2, although it has started a leadership transfer',
    { wrong: 1090, allowed: [null] },
    (start, leaseUntilMs) => {
      const step = start({ role: leader({ leaseUntilMs: 1090 }) });
      step();
      step({ role: leader({ leaseUntilMs }) }, send('n2', 'timeout-now'));
    },
  );
});

describe('configurations', () => {
  const entry = configurationEntry(three);

  pair(
    'one-change: the latest configuration in the log of n1 is that of entry 3, but it uses the committed one',
    { wrong: configured({ 0: three }), allowed: [configured({ 0: three, 3: three })] },
    (start, configurations) => start()({ log: [1, 2, entry], configurations }),
  );
  pair(
    'one-change: n1, the leader of term 2, appends a configuration before the previous one is committed',
    { wrong: configured({ 0: three, 2: three, 3: three }), allowed: [configured({ 2: three, 3: three })] },
    (start, configurations) => start({ role: leader(), log: [1, entry] })({ log: [1, entry, entry], configurations }),
  );
});

describe('the disk', () => {
  pair(
    'durable-log: n1 considers its log durable up to entry 3, but its completed writes end at entry 2',
    { wrong: 0, allowed: [1] },
    (start, durableWrite) => {
      const step = start();
      step({ log: [1, 2, 2] }, persist({ write: 1, entries: [{ kind: 'noop', term: 2 }] }));
      step({ durableIndex: 3, durableWrite });
    },
  );
  pair(
    'durable-log: n1 considers its log durable up to entry 2, but its completed writes end at entry 1',
    { wrong: 2, allowed: [null] },
    (start, truncateFrom) => {
      const step = start();
      step({ durableIndex: 1 }, persist({ truncateFrom }));
      step({ durableIndex: 2 });
    },
  );
  pair(
    'durable-log: n1 considers its log durable up to entry 2, but the log on its disk ends at entry 1',
    { wrong: [], allowed: [[{ write: 1, lastIndex: 2 }]] },
    (start, unsynced) => start({ unsynced }, [1])(),
  );
  pair(
    'durable-log: n1 considers its log durable up to entry 2, but the log on its disk differs at entry 2',
    { wrong: [1, 1], allowed: [[1, 2]] },
    (start, disk) => start({}, disk)(),
  );
  pair(
    'snapshot: n1 assembles its snapshot at entry 9 from chunks sent by both n2 and n3',
    {
      wrong: { from: 'n3', offset: 1 },
      allowed: [
        { from: 'n2', offset: 1 },
        { from: 'n3', offset: 0 },
      ],
    },
    (start, second) => {
      const step = start();
      for (const { from, offset } of [{ from: 'n2', offset: 0 }, second]) {
        const chunk = { snapshot: snapshotAt(9), offset, data: new Uint8Array(1), last: false };
        step({}, receive(from, 'install-snapshot', chunk), { type: 'store-snapshot', ...chunk });
      }
    },
  );
});
