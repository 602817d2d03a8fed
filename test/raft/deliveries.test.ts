import { describe, expect, it } from 'vitest';
import { realClock } from '../../src/base/real/clock.ts';
import { type DeliveredMessage, Deliveries } from '../../src/raft/deliveries.ts';
import { RaftError } from '../../src/raft/errors.ts';

function deliver(deliveries: Deliveries, ...positions: number[]): void {
  deliveries.add(
    positions.map((position) => ({
      index: position + 1,
      position,
      isInSession: false,
      payload: new Uint8Array([position]),
    })),
  );
}

function created(...positions: number[]): Deliveries {
  const deliveries = new Deliveries(realClock());
  deliver(deliveries, ...positions);
  return deliveries;
}

const positions = (results: readonly IteratorResult<DeliveredMessage>[]) =>
  results.map(({ value, done }) => (done ? 'done' : value.position));

const turn = () => new Promise((resolve) => setImmediate(resolve));

describe('an iteration of deliveries', () => {
  it('ends at once on return, even while it waits for a message', async () => {
    const deliveries = created(1);
    const iteration = deliveries.iterateFrom(1, null);
    const requested = [iteration.next(), iteration.next(), iteration.next()];
    await turn();
    expect(await iteration.return?.()).toEqual({ done: true, value: undefined });
    expect(positions(await Promise.all(requested))).toEqual([1, 'done', 'done']);
    deliver(deliveries, 2);
    expect(await iteration.next()).toEqual({ done: true, value: undefined });
  });

  it('can be left by a break, without an effect on others', async () => {
    const deliveries = created(1, 2, 3);
    const other = deliveries.iterateFrom(1, null);
    for await (const { position } of deliveries.iterateFrom(2, null)) {
      if (position === 3) {
        break;
      }
    }
    const late = deliveries.iterateFrom(4, null).next();
    deliver(deliveries, 4);
    expect(positions([await late, await other.next()])).toEqual([4, 1]);
  });

  it('throws the reason of an aborted signal, whether it waits or not, and then ends', async () => {
    const deliveries = created(1, 2);
    for (const waits of [true, false]) {
      const controller = new AbortController();
      const iteration = deliveries.iterateFrom(2, controller.signal);
      expect(positions([await iteration.next()])).toEqual([2]);
      const next = waits ? iteration.next() : null;
      controller.abort(new Error('enough'));
      await expect(next ?? iteration.next()).rejects.toThrow('enough');
      expect(positions([await iteration.next()])).toEqual(['done']);
    }
    const aborted = deliveries.iterateFrom(1, AbortSignal.abort(new Error('before')));
    await expect(aborted.next()).rejects.toThrow('before');
  });

  it('gives all messages in order to each of many readers', async () => {
    const deliveries = created();
    const readers = Array.from({ length: 50 }, async (_, at) => {
      const seen: number[] = [];
      for await (const { position } of deliveries.iterateFrom(1 + at, null)) {
        seen.push(position);
        if (position % 7 === at % 7) {
          await turn();
        }
        if (position === 100) {
          return seen;
        }
      }
      return seen;
    });
    for (let position = 1; position <= 100; position++) {
      deliver(deliveries, position);
      if (position % 3 === 0) {
        await turn();
      }
    }
    for (const [at, seen] of (await Promise.all(readers)).entries()) {
      expect(seen).toEqual(Array.from({ length: 100 - at }, (_, index) => 1 + at + index));
    }
  });

  it('returns the messages before the end, then throws the error once, then ends', async () => {
    const deliveries = created(1);
    const iteration = deliveries.iterateFrom(1, null);
    const requested = [iteration.next(), iteration.next(), iteration.next()];
    deliveries.end(new RaftError('stopped', 'stopped', true));
    const outcomes = await Promise.allSettled(requested);
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled']);
    await expect(deliveries.iterateFrom(2, null).next()).rejects.toMatchObject({ code: 'stopped' });
  });

  it('throws `compacted` if a snapshot replaces the message that it waits for', async () => {
    const deliveries = created(1);
    const next = deliveries.iterateFrom(2, null).next();
    deliveries.skipTo(5);
    await expect(next).rejects.toMatchObject({ code: 'compacted' });
  });
});
