import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { usageMeter } from '../../../src/base/real/machine-usage.ts';
import { ClusterPool, poolSizeOf } from '../../../src/runner/many/cluster-pool.ts';
import { runMany } from '../../../src/runner/many/run-many.ts';
import type { ProgressEvent } from '../../../src/runner/progress.ts';
import { advanceUntilSettled } from '../../support/fake-timers.ts';
import { collect, recordOf, testOf } from './records.ts';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

const sleep = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1000));

/** One cluster's shares of the machine. */
const light = {
  cpu: (): number => 0.14,
  memory: 0.01,
  stalledShare: (_clusters: number): number => 0,
  firstStart: { seconds: 5, cpu: 0.3 },
  capacity: Number.POSITIVE_INFINITY,
  size: null as number | null,
};

/** Returns the number of clusters in each second of five minutes. */
async function sizesOf(changes: Partial<typeof light>): Promise<readonly number[]> {
  const { cpu, memory, stalledShare, firstStart, capacity, size } = { ...light, ...changes };
  const clusters = new Set<{ cpu: number }>();
  const sizes: number[] = [];
  const measure = () => {
    sizes.push(clusters.size);
    const total = [...clusters].reduce((sum, cluster) => sum + cluster.cpu, 0);
    return { cpu: Math.min(1, total), memory: memory * clusters.size };
  };
  const run = async (_: unknown, emit: (event: ProgressEvent) => void) => {
    const cluster = { ...(Date.now() === 0 ? firstStart : light.firstStart) };
    clusters.add(cluster);
    await sleep(4);
    emit({ type: 'phase', phase: 'starting the cluster' } as ProgressEvent);
    await sleep(cluster.seconds - 4);
    for (let second = 0; second < 120; second++) {
      cluster.cpu = cpu();
      emit({ type: 'phase', phase: 'running', stalledShare: stalledShare(clusters.size) } as ProgressEvent);
      await sleep(1);
    }
    clusters.delete(cluster);
    return recordOf('');
  };
  const machine = { measure, capacity: async () => capacity };
  const planned = { test: testOf(''), index: 0, seed: 1, options: {} };
  const next = () => (Date.now() < 300_000 ? planned : null);
  const done = collect(runMany(new ClusterPool(size, run, machine), { next, interrupt: new Interrupt() }));
  await Promise.all([done, advanceUntilSettled(done)]);
  return sizes.slice(0, 300);
}

describe('the pool', () => {
  it('fills the machine within a minute', async () => {
    const sizes = await sizesOf({});
    expect([sizes[60], Math.max(...sizes)]).toEqual([6, 6]);
  });

  it.each([0, 1])('waits for an image, and ignores the CPU usage of %i meanwhile', async (cpu) => {
    const sizes = await sizesOf({ firstStart: { seconds: 100, cpu } });
    expect([sizes[100], sizes[160], Math.max(...sizes)]).toEqual([1, 6, 6]);
  });

  it.each<[string, Partial<typeof light>, number]>([
    ['runs at full speed', { cpu: () => 0.8 }, 1],
    ['memory', { memory: 0.25 }, 2],
    ['a remote engine', { cpu: () => 0, capacity: 3 }, 3],
    ['--parallel alone', { cpu: () => 0.8, size: 4 }, 4],
  ])('is limited by %s', async (_, changes, size) => {
    expect(Math.max(...(await sizesOf(changes)))).toBe(size);
  });

  it('waits for an image with --parallel too', async () => {
    expect((await sizesOf({ size: 4, firstStart: { seconds: 100, cpu: 1 } }))[100]).toBe(1);
  });

  it('leaves room for bursts of the same mean', async () => {
    const random = seededRandom(1);
    const sizes = (await sizesOf({ cpu: () => (random.fraction() < 0.2 ? 0.7 : 0) })).slice(100);
    expect(sizes.reduce((sum, size) => sum + size) / sizes.length).toBeLessThan(6);
  });

  it('shrinks when runs stall', async () => {
    const sizes = await sizesOf({ stalledShare: (clusters) => (Date.now() > 60_000 && clusters > 2 ? 0.5 : 0) });
    expect(sizes.at(-1)).toBeLessThan(5);
  });

  it('has one cluster where more are impossible or cannot be measured', () => {
    const local = { hasExistingNodes: false, isOnKubernetes: false };
    expect(poolSizeOf({ ...local, isOnKubernetes: true })).toBe(1);
    expect(poolSizeOf({ ...local, isOnKubernetes: true, parallel: 3 })).toBe(3);
    expect(poolSizeOf({ ...local, hasExistingNodes: true })).toBe(1);
    expect(() => poolSizeOf({ ...local, hasExistingNodes: true, parallel: 2 })).toThrow('--parallel');
  });

  it("measures against a container's limits", () => {
    const files: Record<string, string> = {
      'cpu.max': '50000 100000',
      'cpu.stat': 'usage_usec 1000',
      'memory.max': '400',
      'memory.stat': 'anon 100\nfile 300',
    };
    const measure = usageMeter((path) => files[path.replace('/sys/fs/cgroup/', '')] ?? '');
    vi.advanceTimersByTime(1000);
    files['cpu.stat'] = 'usage_usec 401000';
    expect(measure()).toEqual({ cpu: 0.8, memory: 0.25 });
  });
});
