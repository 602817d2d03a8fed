import { CatchUpMonitor } from '../../../src/node/monitors/catch-up-monitor.ts';
import type { Progress } from '../../../src/raft/protocol/state.ts';
import { pairsFor } from '../../raft-rules/monitors/pairs.ts';
import { leader, sendingSnapshot, stepsOf } from '../../raft-rules/monitors/steps.ts';

/** The leader has committed entry 9, and n2 has received one chunk of the snapshot at entry 5. */
const pair = pairsFor((report) => {
  const monitor = new CatchUpMonitor(report);
  const step = stepsOf(monitor, { commitIndex: 9, role: leader({ n2: { match: 1, mode: sendingSnapshot(5, 25) } }) });
  const sendSnapshot = (index: number, offset: number, progress: Partial<Progress> = {}) =>
    step({ role: leader({ n2: { match: 1, mode: sendingSnapshot(index, offset), ...progress } }) });
  return { monitor, sendSnapshot };
});

const secondSnapshot = 'sends n2 the snapshot at entry 9, although n2 has kept responding since the one at 5';

pair(secondSnapshot, { wrong: 50, allowed: [25] }, ({ sendSnapshot }, offset) => {
  sendSnapshot(5, offset);
  sendSnapshot(9, 0);
});
pair(
  secondSnapshot,
  { wrong: { missedQuorumChecks: 1 }, allowed: [{ missedQuorumChecks: 2 }, { match: 0 }] },
  ({ sendSnapshot }, progress) => {
    sendSnapshot(5, 50);
    sendSnapshot(9, 0, progress);
  },
);
pair(secondSnapshot, { wrong: false, allowed: [true] }, ({ monitor, sendSnapshot }, isAbandoned) => {
  sendSnapshot(5, 50);
  if (isAbandoned) {
    monitor.onAbandoned();
  }
  sendSnapshot(9, 0);
});
