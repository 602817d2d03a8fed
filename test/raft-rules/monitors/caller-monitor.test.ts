import { describe } from 'vitest';
import type { Effect, Event } from '../../../src/raft/protocol/events.ts';
import type { SessionStamp } from '../../../src/raft/protocol/messages.ts';
import { CallerMonitor } from '../../../src/raft-rules/monitors/caller-monitor.ts';
import { pairsFor, repeat } from './pairs.ts';
import {
  type Change,
  failure,
  follower,
  leader,
  message,
  messageEntry,
  receive,
  request,
  send,
  snapshotAt,
  stateOf,
  stepsOf,
} from './steps.ts';

const pair = pairsFor((report) => {
  const monitor = new CallerMonitor(report);
  const start = (initial?: Change) => {
    monitor.starting('n1');
    monitor.started('n1', stateOf(initial));
    return stepsOf({ stepped: (step) => monitor.stepped('n1', step) }, initial);
  };
  /** Returns the function that responds to the caller. */
  const broadcast = (stamp: SessionStamp | null = null) => monitor.onRequest('n1', { payload, stamp });
  return { monitor, start, broadcast };
});

const payload = new Uint8Array(1);
const stamp = { session: 7, sequence: 2, acknowledged: 0 };
const read = (requestId = 1): Event => ({ type: 'read', requestId, nowMs: 1000 });
const served: Effect = { type: 'reply', requestId: 1, reply: { ok: true, index: 2, position: 0 }, afterWrite: 0 };

function deliver(position: number): Effect {
  return { type: 'deliver', deliveries: [{ index: position, position, payload, isInSession: false }] };
}

describe('a broadcast', () => {
  pair(
    'premature-ack: n1 acknowledges a message at position 2, but no node has applied it there',
    { wrong: 2, allowed: [1] },
    ({ start, broadcast }, position) => {
      const respond = broadcast();
      start()({}, deliver(1));
      respond({ ok: true, position }, position);
    },
  );

  const excess =
    'premature-ack: a message is delivered more often than it was broadcast, not counting broadcasts that failed definitely (noticed on n1)';
  pair(excess, { wrong: true, allowed: [false] }, ({ start, broadcast }, definite) => {
    broadcast()({ ok: false, definite }, 0);
    start()({}, deliver(1));
  });
  pair(excess, { wrong: true, allowed: [false] }, ({ start, broadcast }, definite) => {
    const respond = broadcast();
    start()({}, deliver(1));
    respond({ ok: false, definite }, 0);
  });

  const uncertain =
    'premature-ack: n1 reports a definite failure for a message, although an earlier attempt may take effect';
  pair(uncertain, { wrong: false, allowed: [true] }, ({ start, broadcast }, definite) => {
    const respond = broadcast();
    start()({}, request({ type: 'broadcast', payload, stamp: null }), failure('leadership-lost', definite));
    respond({ ok: false, definite: true }, 0);
  });
  pair(uncertain, { wrong: false, allowed: [true] }, ({ broadcast }, definite) => {
    broadcast(stamp)({ ok: false, definite }, 0);
    broadcast(stamp)({ ok: false, definite: true }, 0);
  });

  pair(
    'delivered-once: n1 delivers a session message at position 2 that was already delivered at position 1',
    { wrong: {}, allowed: [{ sequence: 3 }, { session: 8 }] },
    ({ start }, second) => {
      const step = start({ log: [messageEntry(1, stamp), messageEntry(1, { ...stamp, ...second })] });
      step({}, deliver(1), deliver(2));
    },
  );
  pair(
    'delivered-once: n1 delivers message 1 of session 7 after its message 2',
    { wrong: { sequence: 1, after: 0 }, allowed: [{ sequence: 3, after: 0 }, { sequence: 1 }] },
    ({ start }, second) => {
      const step = start({ log: [messageEntry(1, stamp), messageEntry(1, { ...stamp, ...second })] });
      step({}, deliver(1), deliver(2));
    },
  );
});

describe('a read', () => {
  pair(
    'fresh-read: n1 serves a read at position 4, although position 5 was committed before the read began',
    { wrong: 4, allowed: [5] },
    ({ monitor, start }, position) => {
      const step = start();
      step({ applied: { position: 5, sessions: [] } });
      const respond = monitor.onRequest('n1', null);
      step({ applied: { position: 6, sessions: [] } });
      respond({ ok: true, position }, position);
    },
  );
  pair(
    'fresh-read: n1 serves a read that must see position 5, but has applied only up to position 4',
    { wrong: 4, allowed: [5] },
    ({ monitor }, applied) => monitor.onRequest('n1', null)({ ok: true, position: 5 }, applied),
  );

  const unconfirmed =
    'current-leader: n1 serves a read in term 2, but no node has confirmed its leadership since the read began: no majority of n1, n2 and n3';
  pair(unconfirmed, { wrong: 1, allowed: [2] }, ({ monitor, start }, term) => {
    const step = start({ role: leader() });
    monitor.message('send', 'n3', 'n1', message('append-accepted'));
    step({}, read());
    monitor.message('send', 'n2', 'n1', message('append-accepted', { term }));
    step({}, served);
  });
  pair(unconfirmed, { wrong: 1000, allowed: [1001] }, ({ start }, leaseUntilMs) => {
    const step = start({ role: leader({ leaseUntilMs }) });
    step({}, receive('n2', 'forward-read'));
    step({}, send('n2', 'read-index'));
  });
  // A read that is served at once counts only when a later term has a leader.
  pair(unconfirmed, { wrong: 3, allowed: [2] }, ({ monitor, start }, term) => {
    monitor.message('send', 'n2', 'n3', message('append-accepted', { term }));
    start({ role: leader() })({}, read(), served);
  });
});

describe('a waiting request', () => {
  const forwarding = (...forwarded: number[]) => follower('n2', { forwarded });

  pair(
    'stuck-request: a request to n1 will never get a response: its read waits for entry 2, which is already committed',
    { wrong: 2, allowed: [1] },
    ({ start }, commitIndex) => start({ waitingReads: [{ requestId: 1, index: 2 }] })({ commitIndex }),
  );
  pair(
    'stuck-request: a request to n1 will never get a response: the request was forwarded to a leader that the node no longer follows',
    { wrong: [1], allowed: [[]] },
    ({ start }, forwarded) => start({ role: forwarding(1) })({ role: follower(null, { forwarded }) }),
  );
  pair(
    'stuck-request: a request to n1 will never get a response: its read needs a quorum, but no heartbeat round is in progress',
    {
      wrong: { round: 0, commitIndex: 2 },
      allowed: [
        { round: 1, commitIndex: 2 },
        { round: 0, commitIndex: 1 },
      ],
    },
    ({ start }, { round, commitIndex }) => {
      const reads = [{ origin: 'n1', requestId: 1, index: 2, round: 1 }];
      start({ role: leader({ reads, round }), commitIndex })();
    },
  );
  pair(
    'stuck-request: a request to n1 will never get a response: the node dropped it',
    { wrong: forwarding(), allowed: [forwarding(1)] },
    ({ start }, role) => {
      const step = start();
      step({ role }, read());
      repeat(15, () => step());
    },
  );
  pair(
    'stuck-request: n1 keeps a request whose caller has given up',
    { wrong: [1], allowed: [[2]] },
    ({ start }, requestIds) => start({ role: forwarding(1) })({}, { type: 'give-up', requestIds }),
  );
  pair(
    'premature-ack: n1 reuses request ID 5: its IDs had reached 5 before the restart',
    { wrong: 5, allowed: [6] },
    ({ start }, requestId) => {
      start()({}, read(5));
      start()({}, read(requestId));
    },
  );
});

describe('the application', () => {
  pair(
    'application: n1 compacts log entries that its application has not persisted: compacted up to position 5, persisted up to 4',
    { wrong: 4, allowed: [5] },
    ({ monitor, start }, persisted) => {
      monitor.persistedPosition('n1', persisted);
      start()({}, { type: 'snapshot-stored', origin: 'local', snapshot: snapshotAt(9, { position: 5 }) });
    },
  );

  const keepsRunning = 'application: n1 keeps running, although its state machine has failed to apply a message';
  pair(keepsRunning, { wrong: 'n1', allowed: ['n2'] }, ({ monitor }, failed) => {
    monitor.onApplyError(failed);
    monitor.beforeApply('n1');
  });
  pair(keepsRunning, { wrong: false, allowed: [true] }, ({ monitor, start }, restarts) => {
    const step = start();
    monitor.onApplyError('n1');
    (restarts ? start() : step)();
  });
});
