import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { decodePlainData, encodePlainData } from '../../src/raft/codec/plain-data.ts';
import { LocalApplication } from '../../src/raft/local-application.ts';
import { SessionResults } from '../../src/raft/session-results.ts';
import { virtualClock } from '../../src/simulator/world/clock.ts';
import { aloneInMemory, bytes, recorder } from './rafts.ts';

async function* byteByByte(data: Uint8Array): AsyncGenerator<Uint8Array> {
  yield* Array.from(data, (byte) => Uint8Array.of(byte));
}

it('plain data survives its encoding', async () => {
  const anything = fc.anything({ withBigInt: true, withDate: true, withMap: true, withSet: true });
  const values = fc.tuple(anything, fc.uint8Array(), fc.constant([Buffer.of(1), -0, Number.NaN, '\ud800']));
  await fc.assert(fc.property(values, (value) => void expect(decodePlainData(encodePlainData(value)!)).toEqual(value)));
});

it.each([new Error('no'), { call: () => 1 }, Symbol('s')])('a session refuses the result %s at once', (result) =>
  aloneInMemory(
    { sessions: { maxPendingMessages: 1 }, stateMachine: { ...recorder().machine, apply: () => result } },
    async (raft) => {
      const session = await raft.openSession();
      await expect(session.message(bytes('m')).apply()).rejects.toMatchObject({ code: 'result-unknown', position: 1 });
      expect(await session.broadcast(bytes('next'))).toBe(2);
    },
  ),
);

it('only the results that a session remembers stay in memory and in snapshots', async () => {
  const results = new SessionResults();
  const delivered = [{ sequence: 1, position: 1 }];
  results.sessions = [{ id: 1, lastUsed: 1, maxPendingMessages: 1, acknowledged: 0, delivered }];
  for (let position = 1; position <= 100; position++) {
    results.add(position, position);
  }
  expect([results.get(1), results.get(50)]).toEqual(['1', undefined]);

  const restored = new SessionResults();
  const state: number[] = [];
  for await (const chunk of await restored.restore(byteByByte(results.snapshot(Uint8Array.of(7, 8)) as Uint8Array))) {
    state.push(...chunk);
  }
  expect([restored.get(1), restored.get(100), state]).toEqual(['1', undefined, [7, 8]]);
});

it('a query waits for the end of a restore, or times out', async () => {
  const clock = virtualClock();
  let state = 'old';
  const application = new LocalApplication(clock, {
    apply: () => {},
    snapshot: () => byteByByte(bytes('')),
    restore: async () => {
      state = 'cleared';
      await clock.promise<void>((resolve) => void clock.setTimer(100, resolve));
      state = 'new';
    },
  });
  void application.restore(byteByByte(new SessionResults().snapshot(bytes('')) as Uint8Array), 5);
  await clock.run(1e6);
  const query = async (timeoutMs: number) => await application.query((position) => [state, position], timeoutMs);
  await expect(clock.drive(query(10))).rejects.toMatchObject({ code: 'timeout' });
  expect(await clock.drive(query(1000))).toEqual(['new', 5]);
});
