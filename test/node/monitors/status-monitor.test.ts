import { StatusMonitor } from '../../../src/node/monitors/status-monitor.ts';
import { pairsFor, repeat } from '../../raft-rules/monitors/pairs.ts';
import { lag, leader, receive, send, stateOf, stepsOf } from '../../raft-rules/monitors/steps.ts';
import { type Lies, libraryIn } from './library.ts';

const leading = { role: leader() };

const pair = pairsFor((report) => {
  const monitor = new StatusMonitor(report);
  const step = stepsOf({ stepped: (observed) => monitor.stepped(observed, 3) }, leading);
  /** Takes enough steps for one comparison. The leader has 3 messages to apply in each. */
  const run = (lies: Lies = {}) => {
    monitor.onStarted(libraryIn(stateOf(leading), lies));
    repeat(32, () => step());
  };
  return { monitor, step, run };
});

pair('reports metrics().term as 1, although it is 2', { wrong: 1, allowed: [2] }, ({ run }, term) => {
  run({ metrics: { term } });
});
pair(
  'reports 0 leader changes, although it has seen 1',
  { wrong: 0, allowed: [1, 2] },
  ({ run }, leaderChangesTotal) => {
    run({ metrics: { leaderChangesTotal } });
  },
);
pair('reports metrics().up as 1, although it is 0', { wrong: 1, allowed: [0] }, ({ monitor }, up) => {
  monitor.onStarted(libraryIn(stateOf(), { metrics: { up } }));
  monitor.onStopped();
});
pair('reports status().leader as "n2", although it is "n1"', { wrong: 'n2', allowed: ['n1'] }, ({ run }, named) => {
  run({ status: { leader: named } });
});
pair(
  'reports status().followers.length as null, although it is 2',
  { wrong: { followers: null }, allowed: [{}] },
  ({ run }, status) => run({ status }),
);
pair(
  'reports status().followers[0].unapplied as 0, although it is 5',
  { wrong: 2, allowed: [1] },
  ({ step, run }, term) => {
    step({}, receive('n2', 'append-accepted', { term, applyLag: lag(5) }));
    run();
  },
);
pair(
  'tells n2 that it has 2 messages to apply, although it has 3',
  { wrong: 2, allowed: [3, 4] },
  ({ step }, count) => {
    step({}, send('n2', 'append-accepted', { applyLag: lag(count) }));
  },
);
