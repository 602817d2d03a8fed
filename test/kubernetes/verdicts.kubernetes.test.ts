import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { run } from '../cli/command-line.ts';
import { TestNamespace } from './namespace.ts';

const faults = ['partition', 'pause', 'kill', 'delete-pod'];
const allFaults = ['--nemesis', faults.join(), '--time-limit', '45'];
const seeds = Array.from({ length: 10 }, (_, index) => index + 1);

async function runIn({ target, environment, name }: TestNamespace, args: readonly string[], expectedStatus: number) {
  const common = ['--kubernetes', target, '--runs-dir', join('runs', 'kubernetes', name), '--json'];
  const { status, stdout, stderr } = await run(['run', ...args, ...common], environment);
  const results = JSON.parse(stdout || '{}') as Results & { folder: string };
  expect(status, `${results.summary}\n${results.folder}\n${stderr}`).toBe(expectedStatus);
  return results;
}

function expectAllEffective(runs: readonly Results[]): void {
  const effective = runs.flatMap((results) => results.faults).filter((fault) => fault.effective);
  for (const name of faults) {
    expect(effective.filter(({ nemesis }) => nemesis === name).length, name).toBeGreaterThanOrEqual(seeds.length);
  }
}

describe('the built-in nodes', () => {
  const namespace = new TestNamespace();
  const runs: Results[] = [];
  beforeAll(() => namespace.create('raft-chaos-faults', 'raft-chaos-nodes'));
  afterAll(() => namespace.remove());

  it('are invalid with --bug lost-ack', async () => {
    const { summary } = await runIn(namespace, ['--bug', 'lost-ack', '--seed', '1'], 1);
    expect(summary).toMatch(/lost/);
  });

  it.each(seeds)('are valid under all faults on two machines, and are removed: seed %i', async (seed) => {
    const results = await runIn(namespace, [...allFaults, '--seed', String(seed)], 0);
    runs.push(results);
    const { cluster } = JSON.parse(readFileSync(join(results.folder, 'test.json'), 'utf8'));
    expect(new Set(Object.values(cluster.machines)).size).toBe(2);
    await expect.poll(() => namespace.objects()).toBe('');
  });

  it('were affected by each fault', () => expectAllEffective(runs));
});

describe('etcd', () => {
  const namespace = new TestNamespace();
  const system = ['--system', 'examples/kubernetes/etcd.ts'];
  const runs: Results[] = [];
  beforeAll(async () => {
    await namespace.create('raft-chaos-faults', 'raft-chaos-delete-pod');
    await namespace.deployEtcd();
  });
  afterAll(() => namespace.remove());
  // The kubelet doubles its back-off with each kill of a container, up to five minutes.
  afterEach(() => namespace.replaceEtcdPods());

  it('is invalid with serializable reads', async () => {
    const { summary } = await runIn(
      namespace,
      [...system, ...allFaults, '--option', 'reads=serializable', '--seed', '1'],
      1,
    );
    expect(summary).toMatch(/stale/);
  });

  it.each(seeds)('is valid under all faults, and is left without a trace: seed %i', async (seed) => {
    runs.push(await runIn(namespace, [...system, ...allFaults, '--seed', String(seed)], 0));
    expect(await namespace.traces()).toEqual([]);
  });

  it('was affected by each fault', () => expectAllEffective(runs));
});
