import { MembershipMonitor } from '../../../src/node/monitors/membership-monitor.ts';
import type { Configuration } from '../../../src/raft/protocol/messages.ts';
import { members } from '../../raft/protocol/setup.ts';
import { pairsFor } from '../../raft-rules/monitors/pairs.ts';
import {
  type Change,
  configured,
  leader,
  receive,
  snapshotAt,
  stepsOf,
  three,
} from '../../raft-rules/monitors/steps.ts';

const withLearner = members('n1', 'n2', ['n3', 'learner']);
const promoting = configured({ 0: withLearner, 3: members('n1', 'n2', ['n3', 'incoming']) });

/** n1 leads, and has committed entry 1. `promote` is a call that makes the learner n3 a voter. */
const pair = pairsFor((report) => {
  const monitor = new MembershipMonitor(report);
  const start = (node: string, initial: Change = {}) =>
    stepsOf(
      { stepped: (observed) => monitor.stepped(node, observed) },
      { configurations: configured({ 0: withLearner }), ...initial },
    );
  const step = start('n1', { role: leader() });
  step({ commitIndex: 1 });
  const promote = () => monitor.onCall('n1', { seen: withLearner, target: three, member: 'n3' });
  return { monitor, start, step, promote };
});

function changingTo(target: Configuration, match = 0): Change {
  const counts = { rounds: 0, roundEnd: 0, checksInRound: 0, unresponsiveChecks: 0 };
  const change = { requesters: [], target, force: false, rollCall: null, finalIndex: null, ...counts };
  return { role: leader({ change, n3: { match } }) };
}

pair(
  'membership-change: n1 acknowledges a change to n1 n2 n3, but the members are n1 n2 n3 (learner)',
  { wrong: withLearner, allowed: [three, members('n1', 'n3')] },
  ({ step, promote }, committed) => {
    const end = promote();
    step({ commitIndex: 2, configurations: configured({ 2: committed }) });
    end('ok');
  },
);
pair(
  'membership-change: n2 has the members n1 n2 n3 at entry 1, but another node has n1 n2 n3 (learner)',
  { wrong: three, allowed: [withLearner, []] },
  ({ start }, own) => start('n2')({ commitIndex: 1, configurations: configured({ 0: own }) }),
);
pair(
  'membership-change: n1 begins to change the members from n1 n2 n3 (learner) to n1 n2 n3, although no pending request asks for that change',
  { wrong: 'fail', allowed: ['info'] },
  ({ step, promote }, outcome) => {
    promote()(outcome);
    step(changingTo(three));
  },
);
pair(
  'membership-change: n1 begins to change the members from n1 n2 n3 (learner) to n1 n3, although no pending request asks for that change',
  { wrong: members('n1', 'n3'), allowed: [three] },
  ({ step, promote }, target) => {
    promote();
    step(changingTo(target));
  },
);
pair(
  'membership-change: n1 changes the members to n1 n2 n3 before a majority of those voters has stored a new entry',
  { wrong: 2, allowed: [3] },
  ({ step, promote }, matchIndex) => {
    promote();
    step(changingTo(three));
    step({ configurations: promoting }, receive('n2', 'append-accepted', { matchIndex }));
  },
);
pair(
  'membership-change: n1 promotes n3, which is still restoring the snapshot at entry 1',
  { wrong: true, allowed: [false] },
  ({ monitor, start, step, promote }, isRestoring) => {
    start('n3')({ commitIndex: 1, logStart: { index: 1, term: 1 }, snapshot: snapshotAt(1, { position: 1 }) });
    const endRestore = monitor.onRestore('n3', 1);
    if (!isRestoring) {
      endRestore();
    }
    promote();
    step(changingTo(three, 1));
    step({ configurations: promoting }, receive('n2', 'append-accepted', { matchIndex: 3 }));
  },
);
// The last snapshot has no new message. A store that has reached the first one does not restore it.
pair(
  'membership-change: n1 promotes n3, which is still restoring the snapshot at entry 2',
  { wrong: 1, allowed: [2] },
  ({ monitor, start, step, promote }, lastPosition) => {
    const learner = start('n3');
    const install = (index: number, position: number) =>
      learner({
        commitIndex: index,
        logStart: { index, term: 1 },
        snapshot: snapshotAt(index, { position }),
        applied: { position, sessions: [] },
      });
    step({ commitIndex: 2 });
    install(2, 1);
    learner({ applied: { position: lastPosition, sessions: [] } });
    install(3, lastPosition);
    monitor.onRestore('n3', lastPosition);
    promote();
    step(changingTo(three, 3));
    step({ configurations: promoting }, receive('n2', 'append-accepted', { matchIndex: 3 }));
  },
);
