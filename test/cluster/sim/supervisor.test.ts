// @module-tag integration

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { prepareSystem } from '../../../src/controller/spec/user-module.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { withProgramFiles } from '../../support/sim-programs.ts';
import { specOf } from '../../support/spec.ts';

/**
 * Simulates a supervised program that runs `code` at each start, which is counted in `start`.
 * Resolves to the run.
 */
function supervised(code: string, onRequest = '') {
  const main = `
    const fs = require('fs');
    fs.appendFileSync('/data/starts', '.');
    const start = fs.statSync('/data/starts').size;
    ${code}
    require('http').createServer((request, response) => { response.end(JSON.stringify(crypto.randomUUID())); ${onRequest} }).listen(80);`;
  return withProgramFiles({ 'package.json': '{}', 'main.js': main }, async (folder) => {
    const definition: SystemDefinition = {
      ...{ name: 'frail', program: join(folder, 'main.js'), port: 80, nodes: 1, restart: 'on-failure' },
      clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
    };
    const system = await prepareSystem(definition, definition.name, null);
    const options = specOf({ backend: 'sim', system, nemeses: [], timeLimitMs: 9000, rate: 1 }, 1);
    return simulateRun(options, { system: system.definition });
  });
}

it.each([
  ['while it starts', 'if (start < 3) process.exit(1);', /^2 crashes of n1, each followed by a restart/],
  ['later', "if (start === 1) setTimeout(() => Promise.reject(new Error('a bug')), 2000);", /^1 crash of n1.*a bug/],
  ['for a while', 'if (start < 9) setTimeout(() => process.exit(1), 100);', /^8 crashes of n1/],
])('a supervisor restarts a simulated program that fails %s, and the verdict warns', async (_when, code, warning) => {
  const { results } = await supervised(code);
  expect(results.anomalies).toEqual([]);
  expect(results.warnings?.map(({ sentence }) => sentence)).toEqual([expect.stringMatching(warning)]);
});

it.each([
  ['soon after each start', 'setTimeout(() => process.exit(1), 100);', ''],
  ['long after each start', 'setTimeout(() => process.exit(1), 8000);', ''],
  ['at every third request', 'let count = 0;', 'if (++count === 3) process.exit(1);'],
  ['before it listens', 'if (start > 1) process.exit(1); setTimeout(() => process.exit(1), 2000);', ''],
])('finds a crash loop that never ends: %s', async (_when, code, onRequest) => {
  const { results } = await supervised(code, onRequest);
  expect(results.checkers['recovery']).toMatchObject({
    valid: false,
    reason: expect.stringContaining('n1 kept crashing'),
  });
});

it('names a crash loop by its own crash, and not by that of an earlier process', async () => {
  const { results } = await supervised(`
    if (start === 1) console.error('fatal error: unrelated');
    setTimeout(() => { throw new Error('a bug'); }, 8000);`);
  expect(results.checkers['recovery']?.anomalies).toMatchObject([{ details: { error: 'Error: a bug' } }]);
});

it('does not wait for a node that has exited and is not restarted', async () => {
  const { results, operations } = await supervised(
    'if (start > 1) process.exit(0); setTimeout(() => process.exit(0), 2000);',
  );
  expect(results.anomalies.map(({ kind }) => kind)).toContain('node-crash');
  expect(results.checkers['recovery']?.reason).toContain('n1 exited');
  expect(operations.at(-1)?.time).toBeLessThan(12e9);
});

it('a simulated program that never becomes ready fails cluster startup, despite its supervisor', async () => {
  await expect(supervised('process.exit(1);')).rejects.toMatchObject({ code: 'node-not-up' });
});
