import { expect, it } from 'vitest';
import { ApplicationQueue } from '../../../src/raft/driver/application-queue.ts';
import type { Delivery } from '../../../src/raft/protocol/events.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

function deliveries(from: number, to: number): Delivery[] {
  const rest = { payload: new Uint8Array(), isInSession: false };
  return Array.from({ length: to - from + 1 }, (_, at) => ({ index: from + at, position: from + at, ...rest }));
}

it('delivers many messages in slices, in order, and lets other work run between them', async () => {
  const clock = virtualClock();
  const done: string[] = [];
  const application = {
    deliver: (slice: readonly Delivery[]) => {
      done.push(`${slice[0]?.position} to ${slice.at(-1)?.position}`);
      return slice.length;
    },
    snapshot: () => new Uint8Array(),
    restore: async (_: unknown, position: number) => void done.push(`restored ${position}`),
  };
  const queue = new ApplicationQueue(application, clock, (action) => action());
  queue.deliver(deliveries(1, 2500));
  queue.whenApplied(() => done.push('answered'));
  queue.deliver(deliveries(2501, 4000));
  const snapshot = (async function* () {
    yield await clock.promise<Uint8Array>((resolve) => clock.soon(() => resolve(new Uint8Array())));
  })();
  queue.restore(5000, ({ restore }) => restore(snapshot, 5000));
  queue.deliver(deliveries(5001, 5001));
  expect(done).toEqual(['1 to 1000']);
  expect(queue.paused).toBe(true);
  clock.soon(() => done.push('another'));
  await clock.run();
  const first = ['1 to 1000', '1001 to 2000', 'another', '2001 to 3000', 'answered'];
  expect(done).toEqual([...first, '3001 to 4000', 'restored 5000', '5001 to 5001']);
  expect(queue.paused).toBe(false);
});

it('lets other work run after 10 ms, however few messages the application has taken', async () => {
  const clock = virtualClock();
  let spentNs = 0;
  const slow = { ...clock, nowNs: () => clock.nowNs() + spentNs };
  const turns: number[][] = [[]];
  const application = {
    deliver: (slice: readonly Delivery[], isOver: () => boolean) => {
      let count = 0;
      do {
        spentNs += 3e6;
        turns.at(-1)?.push(slice[count]?.position ?? 0);
        count++;
      } while (count < slice.length && !isOver());
      return count;
    },
    snapshot: () => new Uint8Array(),
    restore: async () => {},
  };
  const queue = new ApplicationQueue(application, slow, (action) => action());
  const turn = () => {
    turns.push([]);
    if (queue.paused) {
      clock.soon(turn);
    }
  };
  clock.soon(turn);
  queue.deliver(deliveries(1, 6));
  // These wait together, and must not take a slice each.
  for (const position of [7, 8, 9, 10, 11]) {
    queue.deliver(deliveries(position, position));
  }
  await clock.run();
  expect(turns.filter(({ length }) => length > 0)).toEqual([
    [1, 2, 3, 4],
    [5, 6, 7, 8],
    [9, 10, 11],
  ]);
});

it('delivers nothing after the node has stopped', async () => {
  const clock = virtualClock();
  let stopped = false;
  let count = 0;
  const application = {
    deliver: (slice: readonly Delivery[]) => {
      count += slice.length;
      return slice.length;
    },
    snapshot: () => new Uint8Array(),
    restore: async () => {},
  };
  const queue = new ApplicationQueue(application, clock, (action) => {
    if (!stopped) {
      action();
    }
  });
  queue.deliver(deliveries(1, 5000));
  stopped = true;
  await clock.run();
  expect(count).toBe(1000);
});
