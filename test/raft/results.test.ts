import { describe, expect, it } from 'vitest';
import type { Raft, RaftConfig, RaftError, StateMachine } from '../../src/raft/index.ts';
import { LocalApplication } from '../../src/raft/local-application.ts';
import { virtualClock } from '../../src/simulator/world/clock.ts';
import { bytes, configs, started, startedWithoutThird } from './rafts.ts';

/** Adds up numbers, and reports what the sum was and is. */
function adder(): StateMachine<{ readonly was: number; readonly is: number }> {
  let sum = 0;
  return {
    apply: ({ payload }) => {
      const was = sum;
      sum += Number(new TextDecoder().decode(payload));
      return { was, is: sum };
    },
    snapshot: () => bytes(`${sum}`),
    restore: async (snapshot) => {
      sum = Number(await snapshot.text());
    },
  };
}

describe('apply', () => {
  it("resolves to the result of this node's state machine, also on followers and in sessions", {
    tags: 'integration',
  }, async () => {
    const rafts = await started(await configs(3, () => ({ stateMachine: adder() })));
    for (const [index, raft] of rafts.entries()) {
      expect(await raft.apply(bytes('1'))).toEqual({
        position: 2 * index + 1,
        result: { was: 2 * index, is: 2 * index + 1 },
      });
      const session = await raft.openSession();
      expect(await session.apply(bytes('1'))).toMatchObject({ position: 2 * index + 2, result: { is: 2 * index + 2 } });
    }
    const sums = await Promise.all(rafts.flatMap((raft) => Array.from({ length: 100 }, () => raft.apply(bytes('1')))));
    expect(sums.map(({ position, result }) => [position, (result as { is: number }).is])).toEqual(
      sums.map(({ position }) => [position, position]),
    );
    expect(new Set(sums.map(({ position }) => position)).size).toBe(300);
  });

  it('needs a state machine', { tags: 'integration' }, async () => {
    const [raft] = (await started(await configs(1))) as [Raft];
    await expect(raft.apply(bytes('1'))).rejects.toMatchObject({ code: 'bad-config', definite: true });
  });
});

describe('the result of a message', () => {
  function scene() {
    const clock = virtualClock();
    const application = new LocalApplication<string>(clock, {
      apply: ({ position }) => `result of ${position}`,
      snapshot: () => bytes(''),
      restore: () => {},
    });
    const apply = (position: number) =>
      application.deliver([{ index: position, position, payload: bytes(''), isInSession: false }], () => false);
    const broadcast = (delayMs: number, position: number) => () =>
      clock.promise<number>((resolve) => void clock.setTimer(delayMs, () => resolve(position)));
    return { clock, application, apply, broadcast };
  }

  it('is returned whether the message is applied before or after its position is known', async () => {
    const { clock, application, apply, broadcast } = scene();
    await apply(1);
    const before = application.broadcastAndApply(broadcast(20, 2), 1000);
    const later = application.broadcastAndApply(broadcast(20, 3), 1000);
    clock.setTimer(10, () => apply(2));
    clock.setTimer(30, () => apply(3));
    expect(await clock.drive(Promise.all([before, later]))).toEqual([
      { position: 2, result: 'result of 2' },
      { position: 3, result: 'result of 3' },
    ]);
  });

  it('is unknown after a snapshot, after the timeout, and when the node stops', async () => {
    const { clock, application, broadcast } = scene();
    const covered = application.broadcastAndApply(broadcast(10, 5), 1000);
    async function* chunks() {
      yield application.snapshot() as Uint8Array;
    }
    clock.setTimer(20, () => void application.restore(chunks(), 7));
    const unknown = { code: 'result-unknown', definite: false };
    await expect(clock.drive(covered)).rejects.toMatchObject({ ...unknown, position: 5 });
    const late = application.broadcastAndApply(broadcast(10, 9), 1000);
    await expect(clock.drive(late)).rejects.toMatchObject({ ...unknown, position: 9 });
    const early = application.broadcastAndApply(broadcast(10, 7), 1000);
    await expect(clock.drive(early)).rejects.toMatchObject({ ...unknown, position: 7 });
    const ended = application.broadcastAndApply(broadcast(10, 10), 1000);
    clock.setTimer(500, () => application.end({ code: 'stopped', message: 'stopped' } as RaftError));
    await expect(clock.drive(ended)).rejects.toMatchObject({ ...unknown, position: 10 });
  });
});

describe('applied', () => {
  it('waits until this node has applied the message', { tags: 'integration' }, async () => {
    const all = await configs(3, () => ({ stateMachine: adder() }));
    const [first, second] = (await startedWithoutThird(all)) as [Raft, Raft];
    const position = await first.broadcast(bytes('1'));
    await second.applied(position);
    expect(second.status().position).toBe(position);
    await expect(second.applied(position + 1, { timeoutMs: 200 })).rejects.toMatchObject({ code: 'timeout' });
    const [third] = (await started([all[2] as RaftConfig])) as [Raft];
    const reached = Promise.all([third.applied(1), third.applied(3), third.applied(2)]);
    for (let count = 0; count < 2; count++) {
      await first.broadcast(bytes('1'));
    }
    await reached;
    const waiting = expect(third.applied(100)).rejects.toMatchObject({ code: 'stopped' });
    await third.stop();
    await waiting;
  });
});
