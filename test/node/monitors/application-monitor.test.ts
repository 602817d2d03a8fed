import { describe } from 'vitest';
import { ApplicationMonitor } from '../../../src/node/monitors/application-monitor.ts';
import { encodeCommand } from '../../../src/node/program/commands.ts';
import { NodeState } from '../../../src/node/program/node-state.ts';
import { pairsFor } from '../../raft-rules/monitors/pairs.ts';
import { session, stepsOf } from '../../raft-rules/monitors/steps.ts';

const payload = new Uint8Array(1);

/** Two messages are committed. The second is of term 2, and its session still holds its result. */
const pair = pairsFor((report) => {
  const monitor = new ApplicationMonitor(report);
  const applied = { position: 2, sessions: [session(1, { delivered: [{ sequence: 1, position: 2 }] })] };
  const deliveries = [{ index: 2, position: 2, payload, isInSession: true }];
  stepsOf(monitor)({ commitIndex: 2, applied }, { type: 'deliver', deliveries });
  return monitor.observer('n1', () => () => {});
});

describe('calls of the state machine', () => {
  for (const [active, wrong, allowed] of [
    ['apply', 'read', ['stream']],
    ['snapshot', 'apply', ['read']],
    ['read', 'restore', ['read', 'snapshot', 'stream']],
    ['stream', 'restore', ['apply', 'read']],
  ] as const) {
    pair(
      `application: n1 lets its state machine's ${wrong} overlap with its ${active}`,
      { wrong, allowed },
      (n1, next) => {
        n1.onAccess(active);
        n1.onAccess(next);
      },
    );
  }

  const outlastsStop = "application: n1 runs its state machine's apply after `stop` has resolved";
  pair(outlastsStop, { wrong: false, allowed: [true] }, (n1, hasEnded) => {
    const end = n1.onAccess('apply');
    if (hasEnded) {
      end();
    }
    n1.onStopped();
  });
  pair(outlastsStop, { wrong: true, allowed: [false] }, (n1, hasStopped) => {
    if (hasStopped) {
      n1.onStopped();
    }
    n1.onAccess('apply');
  });
});

describe('stores', () => {
  const messages = [1, 2].map((position) => ({
    position,
    payload: encodeCommand({ kind: 'change', change: { f: 'write', key: `key ${position}`, value: 1 } }),
  }));
  const pair = pairsFor((report) => {
    const monitor = new ApplicationMonitor(report);
    const deliveries = messages.map((message) => ({ ...message, index: message.position, isInSession: false }));
    stepsOf(monitor)({ commitIndex: 2 }, { type: 'deliver', deliveries });
    return monitor.observer('n1', () => () => {});
  });

  pair(
    'application: n1 has a store at position 1 whose state does not follow from those messages',
    { wrong: true, allowed: [false] },
    (n1, lacksValues) => {
      const state = new NodeState();
      state.apply(messages[0]!);
      if (lacksValues) {
        state.clearValues();
      }
      n1.onStored(1, state.snapshot());
    },
  );
});

describe('messages and results', () => {
  pair(
    'same-delivery: n1 delivers the message at position 1 as a view into a larger buffer',
    { wrong: 'subarray', allowed: ['slice'] },
    (n1, method) => n1.onApplied({ position: 1, payload: new Uint8Array(2)[method](1) }, null),
  );
  pair(
    "delivered-once: n1 gets its session's messages at positions 1 and 2 delivered out of order",
    {
      wrong: { id: 7, position: 1 },
      allowed: [
        { id: 7, position: 3 },
        { id: 8, position: 1 },
      ],
    },
    (n1, { id, position }) => {
      n1.onSessionMessage(7)(2);
      n1.onSessionMessage(id)(position);
    },
  );
  pair(
    "delivered-once: n1 gets its session's messages at positions 3 and 2 delivered out of order",
    { wrong: 3, allowed: [1] },
    (n1, position) => {
      const onFirst = n1.onSessionMessage(7);
      n1.onSessionMessage(7)(2);
      onFirst(position);
    },
  );
  pair(
    'delivered-once: n1 returns another result than the first for the message at position 2',
    { wrong: 'second', allowed: ['first'] },
    (n1, result) => {
      n1.onApplied({ position: 2, payload }, 'first');
      n1.onApplied({ position: 2, payload }, 'second');
      n1.onResult({ position: 2, result });
    },
  );
  pair(
    'spurious-error: n1 lacks the result at position 2, which its session has not acknowledged',
    { wrong: 2, allowed: [1] },
    (n1, position) => n1.onResultUnknown(position),
  );
  pair(
    'current-leader: n1 broadcast a message from a leader-only job in term 1, but it was appended in term 2',
    { wrong: 1, allowed: [2] },
    (n1, term) => n1.onLeaderMessage(term, 2),
  );
});

pair(
  'fresh-read: n1 backs up 1 messages, although 2 were committed before the call',
  { wrong: 1, allowed: [2] },
  (n1, position) => n1.onBackup()(position),
);
pair(
  "same-delivery: n1 reports the log ID 8, although the cluster's is 7",
  { wrong: 8, allowed: [7, null] },
  (n1, logId) => {
    n1.onLogId(7);
    n1.onLogId(logId);
  },
);
