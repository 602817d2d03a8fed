// @module-tag integration

import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  type ChaosOptions,
  check,
  defineConfig,
  defineNemesis,
  defineSystem,
  defineWorkload,
  nightly,
  type ProgressEvent,
  replay,
  runChaos,
  shrink,
} from '../../src/index.ts';
import { getWorkload } from '../../src/workload/workloads.ts';
import { withDirectory } from '../cli/command-line.ts';

const small: ChaosOptions = { backend: 'sim', nodes: 3, timeLimit: 2, rate: 20, seed: 1 };

/** A workload whose checker always gives this verdict. */
const workloadThatIs = (valid: boolean) =>
  defineWorkload({
    ...getWorkload('counter'),
    name: 'mine',
    client: 'counter',
    checkers: {
      mine: () => ({
        valid,
        reason: 'fixed',
        anomalies: valid ? [] : [{ kind: 'wrong', sentence: 'Wrong.', operations: [] }],
      }),
    },
  });

describe('options are values', () => {
  it('accepts a fault, a nemesis and an undefined option', async () => {
    await withDirectory(async (runsDir) => {
      const freeze = defineNemesis({
        name: 'freeze',
        summary: 'pauses nodes',
        inject: ({ nodes, cluster }) => Promise.all(nodes.map(({ name }) => cluster.pause(name, 'signal'))),
        observe: (node) => node.get('/status'),
        hasEffect: (_, during) => during === null,
      });
      const kill = { nemesis: 'kill', nodes: ['n2'], at: 0.1, for: 0.2 };
      const options = { ...small, timeLimit: 6, runsDir, nemesis: [kill, freeze], readers: undefined };
      const { details } = await runChaos(options);
      const faults = [
        expect.objectContaining({ nemesis: 'kill', hit: ['n2'] }),
        expect.objectContaining({ nemesis: 'freeze' }),
      ];
      expect(details).toMatchObject({ valid: true, faults });
    });
  });

  it('isolates concurrent calls whose workloads have the same name', async () => {
    await withDirectory(async (runsDir) => {
      const calls = [false, true].map((valid) =>
        runChaos({ ...small, runsDir, nemesis: 'none', workload: workloadThatIs(valid) }),
      );
      expect((await Promise.all(calls)).map(({ valid }) => valid)).toEqual([false, true]);
    });
  });

  it('does not compile a misspelled or mistyped key of the configuration', () => {
    // @ts-expect-error
    defineConfig({ tiemLimit: 5 });
    // @ts-expect-error
    defineConfig({ run: { timeLimit: true } });
    // @ts-expect-error
    defineConfig({ nightly: { tests: [{ worklaod: ['set'] }] } });
    // @ts-expect-error
    defineConfig({ backend: 'dokcer' });
    expect(defineConfig({ nightly: { tests: [{ nodes: [3, 5] }] } })).toHaveProperty('nightly');
  });
});

describe('a swarm in a test', () => {
  it('runs and shrinks an inline system', async () => {
    const system = defineSystem({
      name: 'repeating',
      port: 80,
      nodes: 1,
      simulate: async () => undefined,
      clients: { 'unique-ids': () => ({ generate: async () => 1 }) },
    });
    await withDirectory(async (runsDir) => {
      const { shrunk } = await runChaos({
        system,
        nemesis: 'none',
        timeLimit: 2,
        rate: 10,
        seeds: 3,
        seed: 1,
        shrink: 1,
        runsDir,
      });
      const folder = shrunk?.folder ?? '';
      await expect(replay(folder, { runsDir })).rejects.toMatchObject({ code: 'bad-option' });
      expect(await replay(folder, { system, runsDir })).toMatchObject({ status: 1, identical: 1 });
    });
  });

  it('fails with the shrunk run, which can be checked and replayed', { tags: 'slow' }, async () => {
    await withDirectory(async (runsDir) => {
      const types = new Set<ProgressEvent['type']>();
      const nemesis = 'partition:shape=isolate-leader:every=1:for=0.9';
      const options = { ...small, backend: undefined, runsDir, nemesis, bug: 'lost-ack', seeds: 4, shrink: 1 };
      const result = await runChaos({ ...options, onProgress: ({ type }) => types.add(type) });
      const { folder = '', report = '' } = result.shrunk ?? {};
      expect(result).toMatchObject({ valid: false, shrunk: { valid: false, backend: 'sim' } });
      expect(result.assertValid).toThrow(
        expect.objectContaining({ shrunk: result.shrunk, message: expect.stringContaining(report) }),
      );
      expect(result.assertValid).toThrow(/ runs: ([1-9] valid, )?[1-9] invalid\./);
      expect([...types]).toEqual(expect.arrayContaining(['log', 'record', 'phase', 'run', 'shrink']));
      const [checked, replayed] = await Promise.all([check(folder), replay(folder, { runsDir })]);
      expect(checked).toMatchObject({ status: 1, valid: false });
      expect(replayed).toMatchObject({ status: 1, identical: 1 });
    });
  });

  it('has no verdict if it is aborted', { tags: 'slow' }, async () => {
    await withDirectory(async (runsDir) => {
      const abort = new AbortController();
      const onProgress = ({ type }: ProgressEvent) => type === 'record' && abort.abort();
      const result = await runChaos({ ...small, runsDir, seeds: 100_000, signal: abort.signal, onProgress });
      expect(result).toMatchObject({ valid: 'unknown', details: { wasInterrupted: true } });
      expect(result.assertValid).toThrow(expect.objectContaining({ code: 'unknown' }));
      await expect(runChaos({ ...small, runsDir, signal: abort.signal })).rejects.toMatchObject({ name: 'AbortError' });
    });
  });
});

it('shrinks a history file', async () => {
  await withDirectory(async (directory) => {
    const calls = [
      ['write', 1],
      ['read', 1],
      ['write', 2],
      ['read', 2],
      ['write', 3],
      ['read', 1],
    ] as const;
    const lines = calls.flatMap(([f, value]) =>
      ['invoke', 'ok'].map((type) => JSON.stringify({ type, process: 0, f, value })),
    );
    const path = join(directory, 'history.jsonl');
    writeFileSync(path, lines.join('\n'));
    expect(await shrink(path, { model: 'register' })).toMatchObject({ status: 1, from: 6, to: 4 });
  });
});

const noop = defineNemesis({
  name: 'noop',
  summary: 'does nothing',
  inject: async () => {},
  observe: async () => 1,
  hasEffect: () => true,
});

it('schedules a user-defined nemesis, and treats undefined values as absent', async () => {
  await withDirectory(async (runsDir) => {
    const nemesis = [
      { nemesis: noop, at: 0.5, for: 0.1 },
      { nemesis: noop, at: 1, for: 0.1 },
      { nemesis: 'kill', target: undefined, at: 1.5, for: 0.1 },
    ];
    const unset = { option: { heartbeat: undefined }, latency: { link: undefined } };
    const { details } = await runChaos({ ...small, ...unset, runsDir, nemesis });
    expect(details).toMatchObject({ faults: [0.5e9, 1e9, 1.5e9].map((ns) => ({ startTime: expect.closeTo(ns, -8) })) });
    await expect(runChaos({ ...small, runsDir, nemesis: { ...noop, at: 1 } })).rejects.toThrow('unknown field at');
  });
});

it('rejects if onProgress throws, and if a check is aborted', async () => {
  await withDirectory(async (runsDir) => {
    const onProgress = () => expect.unreachable('listener');
    await expect(runChaos({ ...small, runsDir, onProgress })).rejects.toThrow('listener');
    const path = join(runsDir, 'history.jsonl');
    writeFileSync(path, '{"type":"ok","process":0,"f":"write","value":1}');
    const abort = new AbortController();
    const checking = check(path, { signal: abort.signal });
    abort.abort();
    await expect(checking).rejects.toMatchObject({ name: 'AbortError' });
  });
});

it('does not carry the environment of one call in this process into the next', async () => {
  await withDirectory(async (runsDir) => {
    const system = join(runsDir, 'system.mjs');
    const source = `import { defineSystem } from 'raft-chaos';
      const nodes = Number(process.env.API_TEST_NODES);
      export default defineSystem({ name: 'late', program: ${JSON.stringify(resolve('test/support/late-server.ts'))}, port: 3000, nodes,
        clients: { set: (node) => ({ add: (set, x) => node.post('/', ['push', set, x]), read: (set) => node.post('/', ['list', set]) }) } });`;
    writeFileSync(system, source);
    const code = { system, nemesis: { nemesis: noop, at: 0.5, for: 0.1 }, runsDir };
    const realEnv = process.env;
    try {
      realEnv['API_TEST_NODES'] = '1';
      const { report } = await runChaos({ ...code, backend: 'sim', timeLimit: 1 });
      realEnv['API_TEST_NODES'] = '2';
      expect(await replay(dirname(report ?? ''), code)).toMatchObject({ identical: 1 });
      await expect(runChaos({ ...code, backend: 'sim' })).rejects.toMatchObject({ code: 'stale-module' });
    } finally {
      delete realEnv['API_TEST_NODES'];
    }
  });
});

it('executes a nightly run', { tags: 'slow' }, async () => {
  await withDirectory(async (directory) => {
    const output = { nightlyDir: directory };
    const tests = [{ workload: ['set', 'register'] }];
    const { status, report, summary } = await nightly({ ...small, ...output, nemesis: 'kill', seeds: 2, tests });
    expect([status, existsSync(report)]).toEqual([0, true]);
    expect(summary.tests.map(({ counts }) => counts.valid)).toEqual([2, 2]);
  });
});

it('includes the overtime of a scenario in the time limit of progress events', { tags: 'integration' }, async () => {
  await withDirectory(async (runsDir) => {
    const limitsMs = new Set<number>();
    await runChaos({
      backend: 'sim',
      seed: 1,
      nodes: 3,
      rate: 10,
      nemesis: 'pause',
      runsDir,
      onProgress: (each) => void (each.type === 'phase' && limitsMs.add(each.timeLimitMs)),
    });
    expect([...limitsMs]).toEqual([240_000]);
  });
});
