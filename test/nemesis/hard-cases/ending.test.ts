// @module-tag integration

import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { eventsOf } from '../../../src/history/events.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

const simulate = (request: Partial<TestRequest>) => simulateRun(specOf({ backend: 'sim', rate: 10, ...request }, 1));

it('gives a verdict if the load ends while a hard case waits for writes', async () => {
  const { results, operations } = await simulate({ bug: 'stale-read', scenario: 'hard-cases', timeLimitMs: 100_000 });
  expect(eventsOf(operations, 'episode').at(-1)?.value).toMatchObject({ taken: [], isCutShort: true });
  expect(results.valid).toBe(false);
});

it('is not valid if a case that the user has named was never played', async () => {
  const { results } = await simulate({ nemeses: ['partition:case=interrupted-catch-up'], timeLimitMs: 2000 });
  expect(results.checkers['faults']).toMatchObject({ valid: 'unknown', reason: expect.stringContaining('catch-up') });
});
