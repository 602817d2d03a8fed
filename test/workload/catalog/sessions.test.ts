// @module-tag integration

import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { sessions } from '../../../src/workload/catalog/sessions.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

async function simulate(request: Partial<TestRequest>, workload = sessions) {
  const spec = specOf({ backend: 'sim', workload: 'sessions', nodeCount: 3, ...request }, 1);
  const { results, operations } = await simulateRun(spec, { workload });
  return { ...results, operations };
}

it.each(['open-session', 'send'])('gives no verdict if %s always hangs', async (f) => {
  const operations = { ...sessions.operations, [f]: () => new Promise<never>(() => undefined) };
  const { valid, checkers } = await simulate(
    { nemeses: ['partition'], timeLimitMs: 15_000 },
    { ...sessions, operations },
  );

  // An operation that was never served in time may just be slow.
  expect(valid).toBe('unknown');
  expect(checkers['progress']?.reason).toContain(`${f} may just take longer`);
});

it('does not blame the system when sessions that were requested during an outage evict each other', async () => {
  const { valid, summary, operations } = await simulate({
    systemOptions: { limits: 'maxSessions=1' },
    nemeses: ['pause:target=all:every=20:for=4'],
    timeLimitMs: 60_000,
    rate: 10,
    concurrency: { count: 40 },
  });

  // The system keeps one session, so all that are opened at once are evicted, except the last.
  const opened = operations.filter(({ f, type }) => f === 'open-session' && type === 'ok');
  const bursts = Map.groupBy(opened, ({ time }) => Math.floor(time! / 1e9)).values();
  expect(Math.max(...bursts.map(({ length }) => length))).toBeGreaterThan(10);
  expect(operations.map(({ error }) => error?.code)).toContain('session-expired');
  expect(valid, summary).toBe(true);
});
