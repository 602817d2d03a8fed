import { describe } from 'vitest';
import { LeadershipMonitor } from '../../../src/node/monitors/leadership-monitor.ts';
import { pairsFor, repeat } from '../../raft-rules/monitors/pairs.ts';
import { follower, leader, request, stepsOf, timeout } from '../../raft-rules/monitors/steps.ts';

/** n1 has inherited 5 messages, leads term 2, and has told its application so. */
const pair = pairsFor((report) => {
  const monitor = new LeadershipMonitor('n1', report);
  const step = stepsOf(monitor, { applied: { position: 5, sessions: [] } });
  step();
  step({ role: leader(), commitIndex: 2 });
  monitor.onInterest(true);
  monitor.onLeaderChange({ term: 2, leader: 'n1' });

  const startJob = ({ term = 2, position = 5 } = {}) => {
    const controller = new AbortController();
    monitor.onJobStart({ term, signal: controller.signal }, position);
    return controller;
  };
  return { monitor, step, startJob };
});

describe('leader changes', () => {
  pair(
    'application: n1 has not told its application that no known node leads term 2',
    { wrong: 'n2', allowed: [null] },
    ({ monitor, step, startJob }, announced) => {
      startJob().abort();
      step({ role: follower(null) });
      monitor.onLeaderChange({ term: 2, leader: announced });
      step();
    },
  );
  pair(
    'application: n1 announces a leader change in term 2 that is not new',
    { wrong: 2, allowed: [3] },
    ({ monitor }, term) => monitor.onLeaderChange({ term, leader: 'n1' }),
  );
  pair(
    'application: n1 runs `onLeaderChange` after `stop` has resolved',
    { wrong: true, allowed: [false] },
    ({ monitor }, hasStopped) => {
      if (hasStopped) {
        monitor.onStopped();
      }
      monitor.onLeaderChange({ term: 2, leader: null });
    },
  );
});

describe('the start of a job', () => {
  pair(
    'stalled: n1 leads term 2, but does not start its leader-only job',
    { wrong: 2, allowed: [1] },
    ({ monitor, step }, succeeded) => {
      const reads = [monitor.onRead(), monitor.onRead()];
      repeat(succeeded, (index) => reads[index]!());
      step();
    },
  );
  pair(
    'current-leader: n1 starts a leader-only job with the fencing token 3, but does not lead that term',
    { wrong: 3, allowed: [2] },
    ({ startJob }, term) => startJob({ term }),
  );
  pair(
    'fresh-read: n1 starts a leader-only job with the fencing token 2 before it has applied the messages of earlier leaders',
    { wrong: 4, allowed: [5] },
    ({ startJob }, position) => startJob({ position }),
  );
  pair(
    'current-leader: n1 starts a leader-only job with the fencing token 2, which overlaps or repeats its job of term 2',
    { wrong: 'onJobEnd', allowed: ['onJobFailure'] },
    ({ monitor, startJob }, end) => {
      startJob();
      monitor[end](200);
      startJob();
    },
  );
  pair(
    'application: n1 runs a leader-only job after `stop` has resolved',
    { wrong: 1, allowed: [0] },
    ({ monitor, startJob }, jobs) => {
      monitor.onStopped();
      repeat(jobs, () => startJob());
    },
  );
});

describe('the end of a job', () => {
  pair(
    'current-leader: n1 has not aborted its job of term 2, which it no longer leads',
    { wrong: false, allowed: [true] },
    ({ monitor, step, startJob }, isAborted) => {
      const job = startJob();
      step({ role: follower(null) });
      monitor.onLeaderChange({ term: 2, leader: null });
      if (isAborted) {
        job.abort();
      }
      step();
    },
  );
  pair(
    'handover: n1 stops and hands over, although its job of term 2 has not ended',
    { wrong: true, allowed: [false] },
    ({ step, startJob }, acceptsLag) => {
      startJob();
      step({}, request({ type: 'transfer-leadership', to: 'n2', acceptsLag }));
    },
  );
  // The node gets three maximum election timeouts of 200 ms, and each check counts as 100 ms.
  pair(
    'handover: n1 keeps leading term 2, but does not run its failed job again',
    { wrong: 7, allowed: [6] },
    ({ monitor, step, startJob }, checks) => {
      startJob();
      monitor.onJobFailure(200);
      repeat(checks, () => step({}, timeout));
    },
  );
  pair(
    'application: n1 runs a leader-only job after `stop` has resolved',
    { wrong: false, allowed: [true] },
    ({ monitor, startJob }, hasEnded) => {
      startJob();
      if (hasEnded) {
        monitor.onJobEnd();
      }
      monitor.onStopped();
    },
  );
});
