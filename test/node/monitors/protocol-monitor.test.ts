// The rules that compare nodes. The monitors to which `ProtocolMonitor` passes each step have their
// own tests.

import { describe } from 'vitest';
import { ProtocolMonitor } from '../../../src/node/monitors/protocol-monitor.ts';
import { members } from '../../raft/protocol/setup.ts';
import { pairsFor } from '../../raft-rules/monitors/pairs.ts';
import {
  type Change,
  candidate,
  configured,
  follower,
  leader,
  message,
  messageEntry,
  receive,
  resetTimer,
  send,
  session,
  snapshotAt,
  stepsOf,
  three,
} from '../../raft-rules/monitors/steps.ts';

const pair = pairsFor((report) => {
  const monitor = new ProtocolMonitor(report);
  /** Starts or restarts a node, whose clock stands at 1000 ms, and lets it take an idle step. */
  const start = (id: string, initial: Change = {}) => {
    const observer = monitor.observer(id, () => 1000);
    const step = stepsOf(
      { stepped: ({ before, after, events, effects }) => observer.onStep(before, after, events, effects) },
      { ...initial, config: { id } },
    );
    step();
    const vote = (to: string, term: number) => observer.onMessage('send', id, to, message('vote', { term }), 'm1');
    return { step, vote, observer };
  };
  /** Elects a node with its own vote and that of n3. */
  const elect = (id: string, initial: Change = {}) => {
    const term = initial.term ?? 2;
    start('n3', { term, votedFor: id });
    const node = start(id, { role: candidate, votedFor: id, ...initial });
    node.step({ role: leader() });
    return node;
  };
  /** Lets n2 commit entry 2, which n3 has stored too. */
  const commit = () => {
    start('n3');
    start('n2').step({ commitIndex: 2 });
  };
  return { monitor, start, elect, commit };
});

describe('votes', () => {
  const secondVote = 'one-vote: n1 votes for n3 in term 2, but already voted for n2';
  pair(secondVote, { wrong: 2, allowed: [3] }, ({ start }, term) => {
    start('n1', { votedFor: 'n2' }).step({ term, votedFor: 'n3' });
  });
  pair(secondVote, { wrong: 'n3', allowed: ['n2'] }, ({ start }, second) => {
    const { vote } = start('n1');
    vote('n2', 2);
    vote(second, 2);
  });
  pair('one-vote: n1 votes for n2 in term 2, but already voted for n1', { wrong: 2, allowed: [3] }, ({ start }, term) =>
    start('n1', { role: candidate, votedFor: 'n1' }).vote('n2', term),
  );

  pair(
    'election-restriction: n1 votes for n2 in term 2, whose log ends at entry 3 of term 1, but the voter has entry 2 of term 2',
    { wrong: [1, 1, 1], allowed: [[1, 2]] },
    ({ start }, log) => {
      start('n2', { role: candidate, log });
      start('n1').step({ votedFor: 'n2' });
    },
  );
  pair(
    'spurious-rejection: n1 denies n2 its vote in term 2, although it has not voted and its log is not more up-to-date',
    { wrong: [1, 2], allowed: [[1, 2, 2]] },
    ({ start }, log) => {
      start('n2', { role: candidate });
      start('n1', { log }).step({}, send('n2', 'vote', { granted: false }));
    },
  );
});

describe('a new leader', () => {
  pair(
    'vote-majority: n1 is leader of term 2, but only n1 has stored a vote for it: no majority of n1, n2 and n3',
    { wrong: 0, allowed: [1] },
    ({ start }, durableWrite) => {
      const voter = start('n2');
      voter.step({ votedFor: 'n1', lastWrite: 1 });
      voter.observer.onDurable?.(durableWrite);
      start('n1', { role: candidate, votedFor: 'n1' }).step({ role: leader() });
    },
  );
  pair('election-safety: n2 and n1 are both leader of term 2', { wrong: 2, allowed: [3] }, ({ start, elect }, term) => {
    elect('n1');
    // A node in a later term may have voted for anyone.
    start('n3', { term: 4 });
    start('n2', { term, role: candidate, votedFor: 'n2' }).step({ role: leader() });
  });
  pair(
    'leader-completeness: n1 is leader of term 3 without entry 2, which n2 had committed: its log ends at 1',
    { wrong: [1], allowed: [[1, 2]] },
    ({ commit, elect }, log) => {
      commit();
      elect('n1', { term: 3, log });
    },
  );
  pair(
    'leader-completeness: n1 is leader of term 3 without entry 2, which n2 had committed: it has a different entry at that index',
    { wrong: [1, 1], allowed: [[1, 2]] },
    ({ commit, elect }, log) => {
      commit();
      elect('n1', { term: 3, log });
    },
  );
  pair(
    'current-leader: n2 may still serve reads under its lease for term 2, while n1 is leader of term 3',
    {
      wrong: { leaseUntilMs: 1001, commitIndex: 2 },
      allowed: [
        { leaseUntilMs: 1000, commitIndex: 2 },
        { leaseUntilMs: 1001, commitIndex: 1 },
      ],
    },
    ({ start, elect }, { leaseUntilMs, commitIndex }) => {
      start('n2', { role: leader({ leaseUntilMs }), commitIndex });
      elect('n1', { term: 3 });
    },
  );
});

describe('logs', () => {
  pair(
    'log-matching: n1 and n2 have different entries at index 2, although both have term 2 at that index',
    { wrong: 2, allowed: [1] },
    ({ start }, bytes) => {
      start('n2', { log: [1, messageEntry(1)] });
      start('n1', { log: [1] }).step({ log: [1, messageEntry(bytes)] });
    },
  );

  const differBefore =
    'log-matching: n1 and n2 have different entries before index 2, although both have term 2 at that index';
  pair(differBefore, { wrong: 2, allowed: [1] }, ({ start }, term) => {
    start('n2');
    start('n1', { log: [term, 2] });
  });
  pair(differBefore, { wrong: 2, allowed: [1] }, ({ start }, term) => {
    start('n2');
    start('n3');
    start('n1').step({ logStart: { index: 1, term }, commitIndex: 1 });
  });

  pair(
    'log-matching: n1 truncates its log after entry 2 without a conflict',
    { wrong: [1, 1], allowed: [[1, 2]] },
    ({ start }, log) => start('n1', { log: [1, 1, 1] }).step({ log }),
  );
  pair(
    'leader-append-only: n1, the leader of term 2, truncates entry 2 from its own log',
    { wrong: leader(), allowed: [follower('n2')] },
    ({ elect }, role) => elect('n1').step({ role, log: [1, 3] }),
  );
  pair('state-machine-safety: n1 truncates committed entry 2', { wrong: 2, allowed: [1] }, ({ start }, commitIndex) =>
    start('n1', { commitIndex }).step({ term: 3, log: [1, 3] }),
  );
});

describe('replication', () => {
  pair(
    'follower-progress: n1 acknowledges entry 2 to n2, but has compared their logs only up to 1',
    { wrong: 1, allowed: [2] },
    ({ start }, prevLogIndex) => {
      start('n1').step(
        {},
        receive('n2', 'append-entries', { prevLogIndex }),
        resetTimer,
        send('n2', 'append-accepted'),
      );
    },
  );
  pair(
    'spurious-rejection: n2 rejects the entries after index 2 from n1, although both logs match at that index',
    { wrong: [1, 2], allowed: [[1, 1], [1]] },
    ({ start, elect }, log) => {
      elect('n1');
      start('n2', { log }).step({}, send('n1', 'append-rejected'));
    },
  );

  for (const [wrong, detail] of [
    [{ durableIndex: 1 }, 'n2 has not stored that entry'],
    [{ log: [1] }, 'the log of n2 ends at 1'],
    [{ log: [1, 1] }, 'n2 has a different entry at that index'],
  ] as const) {
    pair(
      `follower-progress: n1 has matchIndex 2 for n2, but ${detail}`,
      { wrong, allowed: [{}, { ...wrong, term: 3 }] },
      ({ start, elect }, state) => {
        start('n2', state);
        elect('n1', { durableIndex: 1 }).step({ role: leader({ n2: { match: 2 } }) });
      },
    );
  }

  pair(
    'log-matching: n2 truncates its log after entry 2, but had acknowledged entry 3 to n1',
    { wrong: 3, allowed: [1] },
    ({ start, elect }, match) => {
      const { step } = start('n2', { log: [1, 2, 2] });
      elect('n1', { log: [1, 2, 2], durableIndex: 1 }).step({ role: leader({ n2: { match } }) });
      step({ log: [1, 1] });
    },
  );
  // The leader's matchIndex could not be checked earlier, because n2 had not started.
  pair(
    'follower-progress: n1 has matchIndex 2 for n2, but the log of n2 ends at 1',
    { wrong: [1], allowed: [[1, 2]] },
    ({ start, elect }, log) => {
      elect('n1', { durableIndex: 1 }).step({ role: leader({ n2: { match: 2 } }) });
      start('n2', { log: [] }).step({ log });
    },
  );
});

describe('commits', () => {
  pair(
    'commit-majority: n1 commits entry 2, which only n1 has stored: no majority of n1, n2 and n3',
    { wrong: 1, allowed: [2] },
    ({ start }, durableIndex) => {
      start('n2', { durableIndex });
      start('n1').step({ commitIndex: 2 });
    },
  );
  // A deposed leader may have gone on to the final configuration within the step.
  pair(
    'commit-majority: n1 commits entry 2, which only n1 and n2 have stored: no majority of the voters before the change (n1, n2, n3 and n4)',
    { wrong: 2, allowed: [3] },
    ({ start }, term) => {
      const configurations = configured({ 0: members('n1', 'n2', 'n3', ['n4', 'outgoing']) });
      start('n2');
      start('n1', { role: leader(), configurations }).step({ term, role: follower(null), commitIndex: 2 });
    },
  );
  pair(
    'commit-term: n1, the leader of term 2, commits entry 1 of term 1 by counting replicas',
    { wrong: 1, allowed: [2] },
    ({ elect }, commitIndex) => elect('n1').step({ commitIndex }),
  );
  pair(
    'state-machine-safety: n1 and n2 committed different entries at index 2',
    { wrong: [1, 1], allowed: [[1, 2]] },
    ({ start, commit }, log) => {
      commit();
      start('n1', { log }).step({ commitIndex: 2 });
    },
  );

  const deliversMore = 'same-delivery: n1 has delivered 1 messages up to entry 2, but n2 has delivered 0';
  pair(deliversMore, { wrong: 1, allowed: [0] }, ({ start, commit }, position) => {
    commit();
    start('n1').step({ commitIndex: 2, applied: { position, sessions: [] } });
  });
  pair(deliversMore, { wrong: 1, allowed: [0] }, ({ start, commit }, position) => {
    commit();
    start('n1').step({ snapshot: snapshotAt(2, { position }) });
  });

  pair(
    'snapshot: n1 has a snapshot at entry 2 with term 1, but that entry has term 2',
    { wrong: 1, allowed: [2] },
    ({ start, commit }, term) => {
      commit();
      start('n1').step({ snapshot: snapshotAt(2, { term }) });
    },
  );
  pair(
    'snapshot: n1 has a snapshot up to entry 2 with the members n1, n2, but the committed members were n1, n2, n3',
    { wrong: members('n1', 'n2'), allowed: [three] },
    ({ start, commit }, configuration) => {
      commit();
      start('n1').step({ snapshot: snapshotAt(2, { configuration }) });
    },
  );
});

describe('sessions', () => {
  pair(
    'delivered-once: n1 lowers the acknowledged sequence number of session 5 from 4 to 3',
    { wrong: 3, allowed: [4] },
    ({ start }, acknowledged) => {
      const { step } = start('n1', { applied: { position: 0, sessions: [session(5, { acknowledged: 4 })] } });
      step({ applied: { position: 0, sessions: [session(5, { acknowledged })] } });
    },
  );
  // Sessions 1, 2 and 4 are opened. In between, a message uses one of the first two.
  pair(
    'spurious-error: n1 evicted session 1, although it is among the 2 most recently used',
    { wrong: 1, allowed: [2] },
    ({ start }, used) => {
      const open = { kind: 'session', term: 1, limits: { maxSessions: 2, maxPendingMessages: 1 } } as const;
      const log = [open, open, messageEntry(1, { session: used, sequence: 1, acknowledged: 0 }), open];
      start('n2', { log });
      start('n1', { log }).step({ commitIndex: 4, applied: { position: 1, sessions: [session(2), session(4)] } });
    },
  );
});

describe('a restart', () => {
  pair(
    'durable-vote: n1 had acted in term 2, but restarted in term 1',
    { wrong: 1, allowed: [0] },
    ({ start }, durableWrite) => {
      start('n1', { termWrite: 1, durableWrite });
      start('n1', { term: 1 });
    },
  );
  pair(
    'durable-vote: n1 had cast its vote for n2 in term 2, but restarted without it',
    { wrong: 1, allowed: [0] },
    ({ start }, durableWrite) => {
      start('n1').step({ votedFor: 'n2', lastWrite: 1, durableWrite });
      start('n1');
    },
  );
  pair(
    'durable-log: n1 had confirmed entry 2 as stored, but restarted without it: its log ends at 1',
    { wrong: 'n2', allowed: ['n1'] },
    ({ monitor, start }, rolledBack) => {
      start('n1');
      monitor.onRollback(rolledBack);
      start('n1', { log: [1] });
    },
  );
  // A leader's snapshot that is stored, but not yet installed, may replace uncommitted entries.
  pair(
    'durable-log: n1 had confirmed entry 2 as stored, but restarted without it: it has a different entry there',
    { wrong: { log: [1, 3] }, allowed: [{ log: [], logStart: { index: 2, term: 3 }, commitIndex: 2 }] },
    ({ start }, recovered) => {
      start('n1');
      start('n1', { term: 3, ...recovered });
    },
  );
});

// A paused node handles many events in one step, and may follow two leaders in it.
pair(
  'current-term: n1 stays in term 2, although n3 sent it append-entries for term 3',
  { wrong: 2, allowed: [3] },
  ({ start }, term) => {
    const appends = [receive('n2', 'append-entries'), receive('n3', 'append-entries', { term: 3 })];
    const responses = [send('n2', 'append-accepted'), send('n3', 'append-accepted', { term: 3 })];
    start('n1', { log: [1] }).step({ term, role: follower('n3'), log: [1, 2] }, ...appends, ...responses);
  },
);
