import { LateRequestMonitor } from '../../../src/node/monitors/late-request-monitor.ts';
import type { Effect, Event } from '../../../src/raft/protocol/events.ts';
import { encodeFrame } from '../../../src/raft/transport/frames.ts';
import { pairsFor } from '../../raft-rules/monitors/pairs.ts';
import { failure, message, stepsOf } from '../../raft-rules/monitors/steps.ts';

/** A request ends at 0 ms, and then request 1 is written to the socket. */
const pair = pairsFor((report) => (end: Event | Effect, writtenMs: number) => {
  let nowMs = 0;
  const monitor = new LateRequestMonitor('n1', () => nowMs, report);
  stepsOf(monitor)({}, end);
  nowMs = writtenMs;
  const requests = [{ requestId: 1, request: { type: 'transfer-leadership', to: 'n2' } }] as const;
  monitor.onWrite([encodeFrame({ kind: 'message', number: 1, message: message('forward', { requests }) })]);
});

const late = 'late-request: n1 sends a request (transfer-leadership) 1 ms after it has failed';

pair(late, { wrong: 1, allowed: [0] }, (play, writtenMs) => play(failure('no-leader', true), writtenMs));
pair(late, { wrong: [1], allowed: [[2]] }, (play, requestIds) => play({ type: 'give-up', requestIds }, 1));
