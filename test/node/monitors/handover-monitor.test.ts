import { HandoverMonitor } from '../../../src/node/monitors/handover-monitor.ts';
import { pairsFor, repeat } from '../../raft-rules/monitors/pairs.ts';
import {
  type Change,
  lag,
  leader,
  receive,
  request,
  send,
  stateOf,
  stepsOf,
  timeout,
  transferTo,
} from '../../raft-rules/monitors/steps.ts';
import { type Lies, libraryIn } from './library.ts';

const pair = pairsFor((report) => (initial: Change, lies?: Lies) => {
  const monitor = new HandoverMonitor(report);
  const step = stepsOf(monitor, initial);
  monitor.onStarted(libraryIn(stateOf(initial), lies));
  step();
  return { monitor, step };
});

const handOverTo = (to: string) => request({ type: 'transfer-leadership', to, acceptsLag: true });
const silent = { missedQuorumChecks: 2 };

pair(
  'stops as leader without a leadership transfer, although a voter responds',
  {
    wrong: { n2: {}, events: [] },
    allowed: [
      { n2: silent, events: [] },
      { n2: {}, events: [handOverTo('n2')] },
    ],
  },
  (start, { n2, events }) => {
    const { monitor, step } = start({ role: leader({ n2, n3: silent }) });
    monitor.onStop();
    step({}, ...events);
    monitor.onStopped();
  },
);
pair(
  'stops and hands over to n2, although n3 is less far behind',
  {
    wrong: { behind: 1, lies: {} },
    allowed: [
      { behind: 0, lies: {} },
      { behind: 1, lies: { disconnected: 'n3' } },
    ],
  },
  (start, { behind, lies }) => {
    const { monitor, step } = start(
      { role: leader({ n2: { match: 2, applyLag: lag(behind) }, n3: { match: 2 } }) },
      lies,
    );
    monitor.onStop();
    step({}, handOverTo('n2'));
  },
);
pair('keeps running after `stop` has resolved', { wrong: 'onStopped', allowed: ['onStop'] }, (start, call) => {
  const { monitor, step } = start({});
  monitor[call]();
  step();
});
pair('hands over to n2, which has yet to apply 1 messages', { wrong: false, allowed: [true] }, (start, acceptsLag) => {
  const { step } = start({ role: leader({ n2: { applyLag: lag(1) }, transfer: transferTo('n2', { acceptsLag }) }) });
  step({}, receive('n2', 'append-accepted'), send('n2', 'timeout-now'));
});
// A disk counts as hung after 5 s, and the leader gets three more timeouts.
pair(
  'still leads, although its disk has hung for 9 election timeouts',
  {
    wrong: { checks: 9, n2: {} },
    allowed: [
      { checks: 8, n2: {} },
      { checks: 9, n2: { applyLag: lag(1) } },
    ],
  },
  (start, { checks, n2 }) => {
    const config = { minElectionTimeoutMs: 1000 };
    const { step } = start({ role: leader({ n2, n3: silent }), commitIndex: 2, durableIndex: 1, config });
    repeat(checks, () => step({}, timeout));
  },
);
