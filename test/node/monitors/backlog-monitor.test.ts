import { BacklogMonitor } from '../../../src/node/monitors/backlog-monitor.ts';
import { pairsFor, repeat } from '../../raft-rules/monitors/pairs.ts';
import { stateOf } from '../../raft-rules/monitors/steps.ts';

/** The leader has delivered 5 messages, and confirms a read within 100 ms. */
const pair = pairsFor((report) => {
  const cluster = { nowMs: 0, isCalm: true };
  const context = {
    nowMs: () => cluster.nowMs,
    confirmMs: 100,
    leaderState: () => stateOf({ applied: { position: 5, sessions: [] } }),
    isCalmSince: () => cluster.isCalm,
  };
  return { cluster, monitor: new BacklogMonitor(context, report) };
});

pair(
  'keeps a read waiting for 201 ms, although it has applied up to position 6 and the read needs at most 5',
  { wrong: {}, allowed: [{ nowMs: 200 }, { isCalm: false }] },
  ({ cluster, monitor }, difference) => {
    monitor.onRead();
    cluster.nowMs = 100;
    monitor.onApplied(5);
    Object.assign(cluster, { nowMs: 201 }, difference);
    monitor.onApplied(6);
  },
);
pair(
  'ends 31 of 31 writes with an unknown outcome, instead of refusing what cannot be applied in time',
  {
    wrong: { unknown: 31, isCalm: true },
    allowed: [
      { unknown: 30, isCalm: true },
      { unknown: 31, isCalm: false },
    ],
  },
  ({ cluster, monitor }, { unknown, isCalm }) => {
    cluster.isCalm = isCalm;
    repeat(120, (index) => monitor.onWrite()(index % 60 < unknown));
  },
);
