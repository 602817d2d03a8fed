import { expect, it } from 'vitest';
import { checkReplicas } from '../../src/checker/health/replicas.ts';
import { groupFinder } from '../../src/checker/health/roles.ts';
import { checkProtocol } from '../../src/checker/protocol.ts';

it('marks gaps in traces as a caveat, so that the verdict prints them', () => {
  const value = { nodes: ['n1', 'n2'], lines: 9, incomplete: ['n2'] };
  const result = checkProtocol([{ index: 0, process: 'nemesis', type: 'info', f: 'node-traces', value }]);
  expect(result).toMatchObject({ valid: true, hasCaveat: true, reason: expect.stringContaining('n2 have gaps') });
});

it('says in which group a rule was violated, or the replicas diverged', () => {
  const event = (f: string, value: unknown) => [{ index: 0, process: 'nemesis', type: 'info', f, value } as const];
  const reports = ['n1', 'n2'].map((node) => ({ node, digest: node }));
  const anomalies = [
    ...checkProtocol(event('broken-rule', { rule: 'two-leaders', group: 'a', nodes: [], sentence: '' })).anomalies,
    ...checkReplicas(event('divergence', { group: 'b', index: 1, reports }), false)!.anomalies,
  ];
  expect(anomalies.map(groupFinder([]))).toEqual([['a'], ['b']]);
});
