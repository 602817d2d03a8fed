import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run, withDirectory, writeFiles } from './command-line.ts';
import { client, racing, runSystem, simulated, system } from './limited-verdicts.fixtures.ts';

describe('a crash during the first start', () => {
  it('is an anomaly in a swarm too', async () => {
    expect((await runSystem(racing, '--seeds 2 --shrink 0')).status).toBe(1);
  });
});

it('gives up on a queue that never removes its elements', async () => {
  const fields = `nodes: 1, guarantees: () => ({ queue: 'at-least-once' }), clients: { queue: (node) => {
    return { enqueue: () => node.get('/id'), dequeue: () => node.get('/id').then(() => 1) } } }`;
  const { status, stdout } = await runSystem(fields, '--workload queue --nemesis none --time-limit 1 --rate 20');
  expect([status, stdout]).toEqual([2, expect.stringContaining('the queue was not drained')]);
  expect(Number(/enqueued before \((\d+)\)/.exec(stdout)?.[1])).toBeLessThan(2000);
});

it('points runs/latest at the run if the package of the program is not the current folder', () =>
  withDirectory(async (directory) => {
    writeFiles(directory, { 'system.mjs': system('') });
    const args = [...simulated, '--system', './system.mjs', '--nemesis', 'none', '--time-limit', '1', '--json'];
    const { folder } = JSON.parse((await run(args, {}, directory)).stdout);
    expect(realpathSync(join(directory, 'runs/latest'))).toBe(realpathSync(folder));
    const { startedAt } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8'));
    expect(Math.abs(Date.now() - Date.parse(startedAt))).toBeLessThan(600_000);
  }));

describe('a bug in a client', () => {
  it('is bad usage in a swarm too', async () => {
    expect((await runSystem(client('add: (key) => nod.get(key)'), '--seeds 2')).status).toBe(254);
  });
});

describe('a swarm', () => {
  it('shows the warnings of its runs', async () => {
    const fields = `environment: () => ({ CRASH: 'once' }), restart: 'on-failure'`;
    const { status, stdout } = await runSystem(fields, '--seeds 2 --nemesis none --rate 30 --time-limit 5');
    expect([status, stdout]).toEqual([0, expect.stringMatching(/warning: +nodes crashed/)]);
  });
});
