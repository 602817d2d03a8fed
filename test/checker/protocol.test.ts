import { expect, it } from 'vitest';
import { checkProtocol } from '../../src/checker/protocol.ts';

it('marks gaps in traces as a caveat, so that the verdict prints them', () => {
  const value = { nodes: ['n1', 'n2'], lines: 9, incomplete: ['n2'] };
  const result = checkProtocol([{ index: 0, process: 'nemesis', type: 'info', f: 'node-traces', value }]);
  expect(result).toMatchObject({ valid: true, hasCaveat: true, reason: expect.stringContaining('n2 have gaps') });
});
