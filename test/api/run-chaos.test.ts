// @module-tag integration

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type ChaosOptions, defineSystem, defineWorkload, runChaos } from '../../src/index.ts';
import { getWorkload } from '../../src/workload/workloads.ts';
import { withDirectory } from '../cli/command-line.ts';

const run = (runsDir: string, options: ChaosOptions) =>
  runChaos({ backend: 'sim', nodes: 3, timeLimit: '2s', seed: 4, runsDir, ...options });

describe('runChaos', () => {
  it('passes if the system kept its guarantees, and writes a report', async () => {
    await withDirectory(async (runs) => {
      const result = await run(runs, { nemesis: 'partition' });
      result.assertValid();
      expect(result).toMatchObject({ valid: true, anomalies: [], seed: 4 });
      expect(existsSync(result.report ?? '')).toBe(true);
    });
  });

  it('throws an error with the summary, the report path and the stack of the test', async () => {
    await withDirectory(async (runs) => {
      const nemesis = 'partition:shape=isolate-leader:every=1:for=0.9';
      const result = await run(runs, { nemesis, bug: 'lost-ack' });
      const error = thrownBy(() => result.assertValid());
      expect(error.message).toContain(result.summary);
      expect(error.message).toMatch(/^Cause: Raft invariant violated: n\d acknowledges a message/m);
      expect(error.message).toContain(`Report: ${result.report}`);
      expect(result.report).toContain(join(runs, 'raft-broadcast'));
      expect(error.stack).toMatch(/^ChaosError: .*?\n +at [^\n]*run-chaos\.test\.ts/s);
      const skewed = await run(runs, { nemesis, bug: 'snapshot-reads', timeLimit: '5s' });
      expect(thrownBy(() => skewed.assertValid()).message).toMatch(/^Active faults: (isolate|cut off) .*n\d/m);
    });
  });

  it('rejects a bad option with a remedy and the stack of the test', async () => {
    const error = await runChaos({ nemesis: 'partitoin' }).catch((thrown: unknown) => thrown);
    expect((error as Error).message).toMatch(/partitoin.*\n.*partition/s);
    expect((error as Error).stack).toMatch(/^UsageError: .*\n.*\n +at .*run-chaos\.test\.ts/);
  });

  it('accepts an inline workload, and records how to reproduce the run', async () => {
    await withDirectory(async (runs) => {
      const workload = defineWorkload({ ...getWorkload('counter'), name: 'page-views', client: 'counter' });
      const result = await run(runs, { workload });
      expect(result.valid).toBe(true);
      expect(readFileSync(join(dirname(result.report ?? ''), 'test.json'), 'utf8')).toContain(
        "runChaos({ workload: '<page-views>'",
      );
    });
  });

  it('simulates an inline system and its clients', async () => {
    await withDirectory(async (runs) => {
      const system = defineSystem({
        name: 'gossip',
        program: 'test/support/gossip-server.ts',
        port: 3000,
        clients: {
          register: ({ host, port }) => ({
            read: async (key) => (await fetch(`http://${host}:${port}/${key}`)).json() as Promise<number | null>,
            write: (key, value) => fetch(`http://${host}:${port}/${key}`, { method: 'POST', body: `${value}` }),
          }),
        },
      });
      const result = await run(runs, { system, workload: 'register', nemesis: 'partition' });
      expect(result.valid).toBe(false);
      expect(result.anomalies[0]?.kind).toBe('stale-read');
    });
  });

  it.each<[ChaosOptions, string]>([
    [{ nemesis: 'earthquake' }, 'earthquake'],
    [{ backend: 'moon' as 'sim' }, '--backend "moon"'],
    [{ timeLimit: -1 }, '--time-limit'],
    [{ timelimit: 5 } as ChaosOptions, 'there is no option "timelimit"'],
  ])('rejects %j before anything starts', async (options, message) => {
    await withDirectory(async (runs) => {
      await expect(run(runs, options)).rejects.toThrow(message);
    });
  });
});

function thrownBy(call: () => void): Error {
  try {
    call();
  } catch (thrown) {
    return thrown as Error;
  }
  throw new Error('nothing was thrown');
}
