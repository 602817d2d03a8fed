// @module-tag integration

import { assert, expect, it } from 'vitest';
import { defineSystem, type LogClient, runChaos } from '../../../src/index.ts';
import { withDirectory } from '../../cli/command-line.ts';

/** Consumers get nothing for `startupMs` after an `assign`, and only the first `kept` records. */
async function run({ startupMs = 0, kept = Number.POSITIVE_INFINITY, convergenceMs = 120_000 }) {
  const records: [offset: number, value: number][] = [];
  let nowMs = () => 0;

  const log = (): LogClient => {
    let cursor = 0;
    let readyAtMs = 0;
    return {
      send: async (_key, value) => records.push([records.length, value]) - 1,
      assign: async () => (readyAtMs = nowMs() + startupMs),
      seek: async (offsets) => (cursor = offsets['k1']!),
      poll: async () => {
        const polled = nowMs() < readyAtMs ? [] : records.slice(cursor, kept);
        cursor += polled.length;
        return { k1: polled };
      },
    };
  };

  const system = defineSystem({
    name: 'slow-consumers',
    port: 3000,
    nodes: 3,
    survives: ['partition'],
    convergenceMs,
    simulate: ({ clock, server }) => {
      nowMs = () => clock.nowNs() / 1e6;
      return clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 3000 }, () => {}, ready));
    },
    status: async ({ name }) => ({ isLeader: name === 'n1' }),
    clients: { log },
  });
  const usual = { backend: 'sim', nemesis: 'none', timeLimit: '1s', rate: 60, seed: 1 } as const;
  const { details } = await withDirectory((runsDir) => runChaos({ ...usual, system, workload: 'log:keys=1', runsDir }));
  assert('checkers' in details);
  return { ...details, elapsedMs: nowMs() };
}

it.for([8000, 20_000])('waits for consumers that take %i ms to start', async (startupMs) => {
  const { valid, summary, elapsedMs } = await run({ startupMs });
  expect(elapsedMs).toBeGreaterThan(startupMs);
  expect(valid, summary).toBe(true);
});

it.for([2000, 120_000])('finds a lost tail with a convergence timeout of %i ms', async (convergenceMs) => {
  const { anomalies, summary } = await run({ kept: 10, convergenceMs });
  expect(anomalies[0]?.kind, summary).toBe('lost');
});
