import { expect, it } from 'vitest';
import { nowMs, sleep } from '../../../src/base/ports/clock.ts';
import { Admission } from '../../../src/raft/requests/admission.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

const MiB = 1024 * 1024;
const message = (bytes = 0, remainingMs = 10_000) => ({ bytes, remainingMs });

function admissionWith(backlog: () => number | null) {
  const clock = virtualClock();
  const admission = new Admission({ clock, requestTimeoutMs: 10_000, maxPendingBytes: 2 * 1024 + 10, backlog });
  /** Offers messages until one must wait, and returns how many were admitted. */
  const fill = (bytes = 0): number => (admission.tryAdmit(message(bytes), false) ? 1 + fill(bytes) : 0);
  return { clock, admission, fill };
}

it('bounds the memory of pending requests, and always accepts one if no other is pending', async () => {
  // Each request counts with a kibibyte in addition to its message.
  const { admission } = admissionWith(() => null);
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

it('bounds the bytes on the way to the leader, also without a state machine', () => {
  const { admission, fill } = admissionWith(() => null);
  expect(fill(MiB)).toBe(4);
  admission.release(message(MiB));
  expect(fill(MiB)).toBe(1);
});

it('admits eight messages more than were applied recently, less the backlog', async () => {
  let backlog = 0;
  const { clock, admission, fill } = admissionWith(() => backlog);
  expect(fill()).toBe(8);
  backlog = 30;
  admission.update(100);
  expect(admission.tryAdmit(message(0, 1000), false)).toBe(false);
  expect(fill()).toBe(70);

  await clock.drive(sleep(clock, 1000));
  expect(fill()).toBe(0);
  expect(admission.tryAdmit(message(), true)).toBe(true);
});

it('is not blocked by messages that get no response', async () => {
  const { clock, fill } = admissionWith(() => 0);
  fill();
  await clock.drive(sleep(clock, 1000));
  expect(fill()).toBe(7);
});

it('admits in order, and refuses a message that has waited too long', async () => {
  const { clock, admission, fill } = admissionWith(() => 0);
  fill();
  const outcomes = [0, 1].map(() =>
    admission.wait(message(), 50).then(
      () => `admitted at ${nowMs(clock)}`,
      ({ definite }) => `refused at ${nowMs(clock)}, definite: ${definite}`,
    ),
  );
  clock.setTimer(10, () => admission.release(message()));
  expect(await clock.drive(Promise.all(outcomes))).toEqual(['admitted at 10', 'refused at 50, definite: true']);
});
