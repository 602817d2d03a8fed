import { join } from 'node:path';
import { expect, it } from 'vitest';
import { completeOptions } from '../../src/controller/options.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { preparedSystem } from '../../src/controller/user-module.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { withProgramFiles } from '../support/hosted-world.ts';

/** Simulates a supervised program that runs `code` at each start, which is counted in `start`. Resolves to the verdict of the checker of crashes. */
function crashesOf(code: string) {
  const main = `
    const fs = require('fs');
    fs.appendFileSync('/data/starts', '.');
    const start = fs.statSync('/data/starts').size;
    ${code}
    require('http').createServer((request, response) => response.end('[]')).listen(80);`;
  return withProgramFiles({ 'package.json': '{}', 'main.js': main }, async (folder) => {
    const definition: SystemDefinition = {
      ...{ name: 'frail', program: join(folder, 'main.js'), port: 80, nodes: 1, restart: 'on-failure' },
      clients: { requests: (node) => ({ request: () => node.get('/'), effects: () => node.get<string[]>('/') }) },
    };
    const system = await preparedSystem(definition, definition.name, null);
    const options = completeOptions({ backend: 'sim', system, nemeses: [], timeLimitMs: 9000, rate: 1 }, 1);
    return (await simulateRun(options, { system: system.definition })).results.checkers['crashes'];
  });
}

it.each([
  ['while it starts', 'if (start < 3) process.exit(1);', '2 times'],
  ['later', "if (start === 1) setTimeout(() => { throw new Error('a bug'); }, 2000);", '1 time'],
])('a supervisor restarts a simulated program that fails %s', async (_when, code, times) => {
  const reason = `${times} a node ended by itself and was started again (n1)`;
  expect(await crashesOf(code)).toMatchObject({ valid: true, reason });
});

it.each([
  ['keeps failing', 'if (start < 7) setTimeout(() => process.exit(1), 100);', /started again 5 times\.$/],
  ['exits with status 0', 'if (start === 1) setTimeout(() => process.exit(0), 100);', /nothing\.$/],
])('a supervisor gives up a simulated program that %s', async (_what, code, sentence) => {
  expect(await crashesOf(code)).toMatchObject({
    valid: false,
    anomalies: [{ sentence: expect.stringMatching(sentence) }],
  });
});

it('a simulated program that never gets up fails the start of the cluster, in spite of its supervisor', async () => {
  await expect(crashesOf('process.exit(1);')).rejects.toMatchObject({ code: 'node-not-up' });
});
