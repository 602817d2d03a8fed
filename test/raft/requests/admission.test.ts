import { expect, it } from 'vitest';
import { nowMs } from '../../../src/base/ports/clock.ts';
import { Admission } from '../../../src/raft/requests/admission.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

const MiB = 1024 * 1024;
const message = (bytes = 0, isOfJob = false) => ({ bytes, remainingMs: 10_000, startPosition: 0, isOfJob });

function admissionWith(backlog = 0, backlogMs = 0) {
  const clock = virtualClock();
  const application = { position: 0, batchLimit: 1, backlog, backlogMs };
  const admission = new Admission({
    clock,
    maxPendingBytes: 2 * 1024 + 10,
    application,
    backlog: () => application.backlog,
    backlogMs: () => application.backlogMs,
  });
  /** Offers up to 1,000 messages until one must wait, and returns how many were admitted. */
  const fill = (bytes = 0, count = 0): number =>
    count < 1000 && admission.tryAdmit(message(bytes), false) ? fill(bytes, count + 1) : count;
  const outcomeOf = (maxWaitMs: number, candidate = message(), signal?: AbortSignal) =>
    admission.wait(candidate, maxWaitMs, signal).then(
      () => `admitted at ${nowMs(clock)}`,
      ({ code, definite }) => `${code} at ${nowMs(clock)}, definite: ${definite}`,
    );
  const changeAt = (timeMs: number, change: Partial<typeof application>) =>
    clock.setTimer(timeMs, () => {
      Object.assign(application, change);
      admission.update();
    });
  return { clock, application, admission, fill, outcomeOf, changeAt };
}

it('bounds the memory of pending requests, and always accepts one if no other is pending', async () => {
  // Each request counts with a kibibyte in addition to its message.
  const { admission } = admissionWith();
  const overloaded = { code: 'overloaded', definite: true };
  await admission.track(5000, async () => {
    await expect(admission.track(0, async () => {})).rejects.toMatchObject(overloaded);
  });
  await admission.track(6, async () => {
    await admission.track(4, async () => expect(admission.pending).toEqual({ requests: 2, bytes: 2 * 1024 + 10 }));
    await expect(admission.track(5, async () => {})).rejects.toMatchObject(overloaded);
  });
  expect(admission.pending).toEqual({ requests: 0, bytes: 0 });
});

it('bounds the bytes on the way to the leader', () => {
  const { admission, fill } = admissionWith();
  expect(fill(MiB)).toBe(4);
  admission.release(message(MiB));
  expect(fill(MiB)).toBe(1);
});

it.each([
  ['is idle', 1000, {}],
  ['takes its backlog in one call', 1000, { backlog: 50, backlogMs: 300, batchLimit: 50 }],
  ['has been behind for less than a commit takes', 1000, { backlog: 50, backlogMs: 80 }],
  ['is behind', 0, { backlog: 50, backlogMs: 81 }],
  ['hangs', 0, { backlog: 1, backlogMs: 5001 }],
  ['has applied twice its backlog since the call', 1, { backlog: 50, backlogMs: 81, position: 100 }],
])('if the state machine %s, %i messages go in at once', (_, count, state) => {
  const { admission, application, fill } = admissionWith();
  admission.commitMs = 80;
  Object.assign(application, state);
  expect(fill()).toBe(count);
  expect(admission.tryAdmit(message(), true)).toBe(true);
});

it('admits in order, and refuses a message that has waited too long', async () => {
  const { clock, outcomeOf, changeAt } = admissionWith(30, 100);
  changeAt(10, { position: 19, backlog: 11 });
  changeAt(20, { position: 20, backlog: 10 });
  const outcomes = await clock.drive(Promise.all([outcomeOf(50), outcomeOf(50)]));
  expect(outcomes).toEqual(['admitted at 20', 'not-admitted at 50, definite: true']);
});

it.each([
  ['all', 100, 10],
  ['after a refusal only as many as were applied', 5, 4],
])('when the state machine has caught up, admits %s', async (_, firstWaitMs, count) => {
  const { clock, outcomeOf, changeAt } = admissionWith(3, 100);
  changeAt(10, { position: 3, backlog: 0, backlogMs: 0 });
  const outcomes = Array.from({ length: 10 }, (_, index) => outcomeOf(index === 0 ? firstWaitMs : 100));
  expect((await clock.drive(Promise.all(outcomes))).filter((each) => each === 'admitted at 10')).toHaveLength(count);
});

it("admits a job's message after a fifth of the wait, unless it is aborted", async () => {
  const { clock, outcomeOf } = admissionWith(30, 100);
  const outcomes = [outcomeOf(50, message(0, true)), outcomeOf(50, message(0, true), AbortSignal.abort())];
  expect(await clock.drive(Promise.all(outcomes))).toEqual(['admitted at 10', 'aborted at 0, definite: true']);
});
