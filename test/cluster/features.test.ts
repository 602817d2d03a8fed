import { expect, it } from 'vitest';
import { ChaosError } from '../../src/base/errors.ts';
import { AgentError } from '../../src/cluster/agent-error.ts';
import { missingFeatureOf } from '../../src/cluster/features.ts';

it("gives the first line of the agent's own message as the reason for a missing feature", () => {
  const error = new AgentError('n1', { code: 'no-packet-filter', message: 'nft failed\nadd table inet' });
  expect(missingFeatureOf(error)).toEqual({ feature: 'packet-filter', reason: 'nft failed' });
  expect(missingFeatureOf(new ChaosError(error.code, error.message, { cause: error }))?.reason).toBe('nft failed');
});
