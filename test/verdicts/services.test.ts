// @module-tag slow

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { abruptExitWarning } from '../../src/controller/services/checks/shutdowns.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { run, withDirectory } from '../cli/command-line.ts';
import { needsSimulatedRedis } from '../support/needs.ts';
import { drawnSpecOf } from '../support/spec.ts';
import { withService } from '../support/tiny-service.ts';

/** Simulates a run that a default swarm has of a scenario, by default the first. */
async function resultsOf(name: string, style: string, scenario: string, turn = 0) {
  const system = await loadSystem(join(import.meta.dirname, `accuracy/systems/${name}.mjs`));
  const request = { backend: 'sim', system, nodeCount: name === 'deployed' ? 1 : 2, systemOptions: { style } } as const;
  const specs = Array.from({ length: 17 }, (_, index) => drawnSpecOf(request, index + 1));
  const spec = specs.filter((candidate) => candidate.scenario === scenario)[turn]!;
  const { results } = await simulateRun(spec, { system: system.definition });
  return { ...results, kinds: results.findings.map(({ kind }) => kind) };
}

it.each([
  ['ok-graceful', [], 'graceful shutdowns'],
  ['ok-draining', [], 'graceful shutdowns'],
  ['bad-ignores', ['shutdown-timeout'], '1 server'],
  ['ok-abrupt', [], 'all excused'],
  ['bad-early-exit', ['dropped-request'], 'cut off'],
  ['bad-pool-first', ['dropped-request'], 'the pool is closed'],
  ['bad-no-exit', ['shutdown-timeout'], '1 timer'],
  ['bad-errors', ['unexplained-error'], /TypeError: no such user \(at \S*deployed.js:16\)/],
])('a deployment of %s finds %j', async (style, expected, text) => {
  const { kinds, summary, warnings } = await resultsOf('deployed', style, 'deployment');
  expect(kinds).toEqual(expected);
  expect(summary).toMatch(text);
  expect(warnings?.map(({ sentence }) => sentence)?.includes(abruptExitWarning)).toBe(
    style === 'ok-abrupt' || style === 'bad-ignores',
  );
});

it.each([
  ['bad-early-exit', /cause: n1 exits before it has answered all requests, at \S*deployed.js:39 /],
  ['bad-cut-off', /cause: n1 destroys a connection .* at \S*deployed.js:42 /],
  ['bad-no-exit', /cause: n1 is kept alive by 1 timer from \S*deployed.js:27 /],
])('names the line that spoils the shutdown of %s', (style, cause) =>
  withDirectory(async (directory) => {
    const system = join(import.meta.dirname, 'accuracy/systems/deployed.mjs');
    const flags = `--option style=${style} --backend sim --nodes 1 --seed 1 --time-limit 2 --rate 40`.split(' ');
    const nemesis = ['--nemesis', 'kill:target=one:signal=term:at=1:for=0.1'];
    const { stdout } = await run(['run', '--system', system, ...flags, ...nemesis, '--runs-dir', directory]);
    expect(stdout.replaceAll(/\s+/g, ' ')).toMatch(cause);
  }),
);

it.each([
  ['ok-graceful', []],
  ['bad-fin', ['no-recovery']],
  // Only the processes that lived through the faults cannot exit.
  ['bad-leak', ['shutdown-timeout']],
])('a driver in the style %s, whose responses are cut, gives %j', async (style, expected) => {
  const { kinds, valid } = await resultsOf('driver', style, 'resets', 1);
  expect([kinds, valid]).toEqual([expected, expected.length === 0]);
});

it.skipIf(!needsSimulatedRedis()).each([
  ['ok-fallback', []],
  ['bad-no-fallback', ['unexplained-error']],
  ['bad-no-timeout', ['unexplained-timeout']],
  ['bad-warm-once', ['unexplained-error', 'no-recovery']],
])('a cache in the style %s, which is optional, gives %j', async (style, expected) => {
  const { kinds, valid } = await resultsOf('cached', style, 'optional-outage');
  expect([kinds, valid]).toEqual([expected, expected.length === 0]);
});

it('gives no verdict on an overloaded service whose pool times out with a plain 500', () => {
  const server = `let count = 0, freeAt = 0;
    require('node:http').createServer((_, response) => {
      const waitMs = Math.max(0, freeAt - Date.now());
      if (waitMs > 1000) return setTimeout(() => response.writeHead(500).end(), 1000);
      freeAt = Date.now() + waitMs + 200;
      setTimeout(() => response.end(String(++count)), waitMs + 200);
    }).listen(80);`;
  return withService({ 'server.cjs': server }, async (_, folder) => {
    const options = '--backend sim --seed 1 --nemesis none --time-limit 5 --rate 20 --concurrency 10 --json';
    const { stdout } = await run([
      'run',
      ...options.split(' '),
      '--system',
      `${folder}/system.ts`,
      '--runs-dir',
      folder,
    ]);
    const warnings = expect.arrayContaining([
      { kind: 'behaviour', sentence: expect.stringContaining('the load may be too high') },
    ]);
    expect(JSON.parse(stdout)).toMatchObject({ anomalies: [], valid: 'unknown', warnings });
  });
});
