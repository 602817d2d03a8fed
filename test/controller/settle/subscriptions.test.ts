// @module-tag integration
import { assert, describe, expect, it } from 'vitest';
import { defineSystem, type LogClient, Refused, runChaos, type WatchClient } from '../../../src/index.ts';
import { withDirectory } from '../../cli/command-line.ts';

/** Says whether a reader gets an entry yet. The times count from the start of the node. */
type Visibility = (times: { nowMs: number; openedMs: number; writtenMs: number; lastWriteMs: number }) => boolean;

/** Runs a store of one log for two seconds. It reports no progress to watchers. */
async function run(workload: string, isVisible: Visibility, { concurrency = 6, hasOutage = false } = {}) {
  const entries: { position: number; key: string; value: number | null; writtenMs: number }[] = [];
  let nowMs = () => 0;
  const append = (key: string, value: number | null) =>
    entries.push({ position: entries.length + 1, key, value, writtenMs: nowMs() });

  const openReader = (from: number) => {
    const openedMs = nowMs();
    let next = Math.max(1, from);
    return () => {
      const times = { nowMs: nowMs(), openedMs, lastWriteMs: entries.at(-1)?.writtenMs ?? 0 };
      const batch = entries.slice(next - 1).filter(({ writtenMs }) => isVisible({ ...times, writtenMs }));
      next += batch.length;
      return batch;
    };
  };
  const log = (): LogClient => {
    let read = openReader(0);
    let cursor = 0;
    return {
      send: async (key, value) => append(key, value),
      assign: async () => (read = openReader(cursor)),
      seek: async (offsets) => {
        cursor = offsets['k1']!;
        read = openReader(cursor);
      },
      poll: async () => {
        const batch = read();
        cursor = Math.max(cursor, ...batch.map(({ position }) => position + 1));
        return { k1: batch.map(({ position, value }) => [position, value!]) };
      },
    };
  };
  const watch = (): WatchClient => {
    let watcher = { read: openReader(0), prefix: '' };
    return {
      update: async (changes) => {
        const [key, value] = Object.entries(changes)[0]!;
        return { revision: append(key, value), deleted: value === null ? [key] : [] };
      },
      watch: async (from, prefix) => (watcher = { read: openReader(from), prefix }),
      events: async () => {
        const batch = watcher.read().filter(({ key }) => key.startsWith(watcher.prefix));
        return [{ events: batch.map(({ position, key, value }) => [position, key, value]) }];
      },
    };
  };

  /** In the outage, every call leaves its outcome unknown, which closes its client. */
  const withOutage =
    <Client extends object>(open: () => Client) =>
    () =>
      new Proxy(open(), {
        get: (client, name) => {
          const isDown = hasOutage && name in client && nowMs() >= 1000 && nowMs() < 1800;
          return isDown ? () => Promise.reject(new Error('outage')) : Reflect.get(client, name);
        },
      });

  const system = defineSystem({
    name: 'one-log',
    port: 3000,
    nodes: 1,
    survives: ['pause'],
    simulate: ({ clock, server }) => {
      const startNs = clock.nowNs();
      nowMs = () => (clock.nowNs() - startNs) / 1e6;
      return clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 3000 }, () => {}, ready));
    },
    status: async () => ({ isLeader: true }),
    clients: { log: withOutage(log), watch: withOutage(watch) },
  });
  const options = { backend: 'sim', nemesis: 'none', timeLimit: '2s', rate: 100, seed: 1, concurrency } as const;
  const { details } = await withDirectory((runsDir) => runChaos({ ...options, system, workload, runsDir }));
  assert('checkers' in details);
  return { ...details, kinds: [...new Set(details.anomalies.map(({ kind }) => kind))] };
}

const isOld: Visibility = ({ openedMs, nowMs }) => openedMs < 1000 && nowMs >= 1000;

describe.each(['log:keys=1', 'watch:changes=1'])('the open subscriptions of %s', (workload) => {
  it.for<[string, Visibility]>([
    ['deliver at once', () => true],
    ['resume after a back-off of 20 s', (times) => !isOld(times) || times.nowMs > 21_000],
    [
      'are on a node that lags for longer than the recovery timeout',
      ({ nowMs, writtenMs }) => nowMs > writtenMs + 50_000,
    ],
    [
      'report an error',
      (times) => {
        if (isOld(times)) {
          throw new Refused('the stream broke');
        }
        return true;
      },
    ],
  ])('are valid if they %s', async ([, isVisible]) => {
    const { valid, summary, checkers } = await run(workload, isVisible);
    expect(valid, summary).toBe(true);
    expect(checkers['subscriptions']?.stats?.['reached']).toBeGreaterThan(0);
  });

  it('do not recover if they fall silent in an outage that closes the busy clients', async () => {
    const { kinds, anomalies } = await run(workload, (times) => !isOld(times), { hasOutage: true });
    expect(kinds).toEqual(['no-recovery']);
    expect(anomalies[0]?.sentence).toMatchSnapshot();
  });

  it('do not recover if they get no live entries', async () => {
    const { kinds } = await run(workload, ({ writtenMs, openedMs }) => writtenMs <= openedMs, { concurrency: 1 });
    expect(kinds).toEqual(['no-recovery']);
  });

  it('get no marker while the node is behind, because any new write may wake it', async () => {
    const { kinds, checkers } = await run(workload, ({ writtenMs, lastWriteMs }) => writtenMs < lastWriteMs);
    expect(kinds).toEqual(['lost']);
    expect(checkers['subscriptions']).toBeUndefined();
  });
});
