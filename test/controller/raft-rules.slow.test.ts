import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

describe('a simulated Raft program', () => {
  const module = join(import.meta.dirname, '../verdicts/accuracy/systems/small-raft.mjs');

  async function simulate(options: Record<string, string>, request: Partial<TestRequest> = {}) {
    const system = await loadSystem(module);
    const spec = specOf(
      { backend: 'sim', system, systemOptions: options, rate: 10, timeLimitMs: 20_000, ...request },
      1,
    );
    return (await simulateRun(spec, { system: system.definition })).results;
  }

  it('is invalid if all nodes claim to lead term 1', async () => {
    const { anomalies } = await simulate({ style: 'bad-two-leaders' }, { nemeses: [], timeLimitMs: 3000 });
    expect(anomalies.slice(0, 2).map(({ kind }) => kind)).toEqual(['election-safety', 'state-machine-safety']);
  });

  it('is invalid if its trace shows a commit without a majority', async () => {
    const { anomalies } = await simulate({ style: 'bad-early-commit' }, { nemeses: [], timeLimitMs: 3000 });
    expect(anomalies[0]?.kind).toBe('commit-majority');
  });

  it.each(['all', 'role', 'role+send', 'recovered+role+append+commit', 'recovered+role+send+commit+members'])(
    'gets no false alarm if it traces %s',
    async (events) => {
      expect((await simulate({ events })).checkers['protocol']).toMatchObject({ valid: true });
    },
  );
});
