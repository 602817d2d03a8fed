// @module-tag slow

import { describe, expect, it } from 'vitest';
import { defineSystem, runChaos } from '../../../src/index.ts';
import { withDirectory } from '../../cli/command-line.ts';

/** Runs a workload without faults on the service of late-server.ts. */
function run(workload: string, style: string, guarantee?: string, limits: { convergenceMs?: number } = {}) {
  const system = defineSystem({
    name: 'late',
    kind: 'replicated',
    program: 'test/support/late-server.ts',
    port: 3000,
    nodes: 3,
    ...limits,
    environment: () => ({ STYLE: style }),
    guarantees: () => (guarantee === undefined ? {} : { [workload]: guarantee }),
    clients: {
      set: (node) => ({
        add: (set, element) => node.post('/', ['push', set, element]),
        read: (set) => node.post('/', ['list', set]),
      }),
      requests: (node) => ({
        request: (key) => node.post('/', ['push', 'requests', key]),
        effects: () => node.post('/', ['list', 'requests']),
      }),
      counter: (node) => ({
        add: (counter, amount) => node.post('/', ['push', counter, amount]),
        read: async (counter) => (await node.post<number[]>('/', ['list', counter])).length,
      }),
      bank: (node) => ({
        transfer: (...transfer) => node.post('/', ['transfer', ...transfer]),
        read: () => node.post('/', ['balances', '']),
      }),
      queue: (node) => ({
        enqueue: (element) => node.post('/', ['push', 'queue', element]),
        dequeue: () => node.post('/', ['shift', 'queue']),
      }),
      register: (node) => ({ read: async () => null, write: () => node.post('/', ['list', '']) }),
    },
  });
  const usual = { backend: 'sim', nemesis: 'none', timeLimit: '1s', rate: 60, seed: 1 } as const;
  return withDirectory((runsDir) => runChaos({ ...usual, system, workload, runsDir }));
}

async function kindsOf(running: ReturnType<typeof run>): Promise<readonly string[]> {
  return [...new Set((await running).anomalies.map(({ kind }) => kind))];
}

/** Each workload and guarantee, with the anomalies that lost work and stale reads cause. */
const cases = [
  ['set', 'eventual', 'lost', 'stale'],
  ['requests', 'eventual', 'lost', 'stale'],
  ['counter', 'eventual', 'out-of-bounds', 'out-of-bounds'],
  ['bank', undefined, 'wrong-balance', 'stale'],
  ['queue', undefined, 'lost', null],
] as const;

function testVerdicts([workload, guarantee, lost, stale]: (typeof cases)[number]): void {
  it('does not wait for a system that has already converged', async () => {
    const { valid, summary } = await run(workload, 'prompt', guarantee);
    expect(valid, summary).toBe(true);
    if (workload !== 'queue') {
      expect(summary).toContain('converged by the first final reads');
    }
  });

  it('reports lost work', async () => {
    expect(await kindsOf(run(workload, 'lossy', guarantee))).toEqual([lost]);
  });

  it.runIf(stale !== null)('names the node that never converges', async () => {
    const { anomalies } = await run(workload, 'frozen', guarantee);
    expect(anomalies.length).toBeGreaterThan(0);
    for (const anomaly of anomalies) {
      expect(anomaly).toMatchObject({ kind: 'not-converged', nodes: ['n3'] });
    }
  });

  it.runIf(stale !== null)('reports late work as stale if the system is linearizable', async () => {
    expect(await kindsOf(run(workload, 'late', 'linearizable'))).toEqual([stale]);
  });
}

describe.for(cases)('%s', (row) => {
  const [workload, guarantee] = row;

  it('accepts late work, and reports how long convergence took', async () => {
    const { valid, summary } = await run(workload, 'late', guarantee);
    expect(valid, summary).toBe(true);
    expect(summary).toMatch(/converged after [12](\.\d+)? s/);
  });

  if (workload === 'set') {
    testVerdicts(row);
  }
});

describe('the convergence timeout', () => {
  it('ends the wait', async () => {
    expect(await kindsOf(run('set', 'late', 'eventual', { convergenceMs: 300 }))).toEqual(['lost']);
  });

  it('restarts while the system catches up, and does not fail a system that is still progressing', async () => {
    expect((await run('set', 'trickling', 'eventual', { convergenceMs: 12_000 })).valid).toBe(true);
    const { valid, summary } = await run('set', 'trickling', 'eventual', { convergenceMs: 1000 });
    expect(valid).toBe('unknown');
    expect(summary).toContain('still catching up');
  });
});

describe.for(cases.filter(([workload]) => workload !== 'set'))('%s', { tags: 'slow' }, testVerdicts);
