import { describe, expect, it } from 'vitest';
import { cases, kindsOf, run, testVerdicts } from './convergence.fixtures.ts';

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
    expect((await run('set', 'trickling', 'eventual', { convergenceMs: 8000 })).valid).toBe(true);
    const { valid, summary } = await run('set', 'trickling', 'eventual', { convergenceMs: 1000 });
    expect(valid).toBe('unknown');
    expect(summary).toContain('still catching up');
  });
});
