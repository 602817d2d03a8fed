// @module-tag slow

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../../../src/controller/simulation.ts';
import { loadSystem } from '../../../../src/controller/spec/user-module.ts';
import { run, withDirectory } from '../../../cli/command-line.ts';
import { specOf } from '../../../support/spec.ts';

const module = join(import.meta.dirname, '../../../support/hanging/system.mjs');

async function simulate(style: string, nemesis: string, expectedErrors: RegExp[] = []) {
  const loaded = await loadSystem(module);
  const system = { ...loaded, definition: { ...loaded.definition, expectedErrors } };
  const spec = specOf(
    { backend: 'sim', system, workload: 'unique-ids', timeLimitMs: 3000, rate: 20, nemeses: [nemesis] },
    1,
  );
  const options = { ...spec, system: { ...spec.system, options: { style } } };
  const { results } = await simulateRun(options, { system: system.definition });
  return {
    hangs: results.anomalies.filter(({ kind }) => kind === 'hang').length,
    isWarned: results.warnings?.some(({ sentence }) => sentence.includes('backend:3000 was half-open')),
  };
}

it.each([
  // The client of the fourth request disconnects.
  ['forgets', { hangs: 3, isWarned: false }],
  ['slow', { hangs: 0, isWarned: false }],
  ['no-timeout', { hangs: 0, isWarned: true }],
  ['timeout', { hangs: 0, isWarned: false }],
])('checks a handler of the style %s', async (style, expected) => {
  expect(await simulate(style, 'power:nodes=backend:at=1.5:for=0.5')).toEqual(expected);
});

it('accepts a hang whose timeout is expected', async () => {
  const { hangs } = await simulate('forgets', 'power:nodes=backend:at=1.5:for=0.5', [/generate: timed out/]);
  expect(hangs).toBe(0);
});

it('reports that it cannot distinguish a hang from a wait in a workload that may block', async () => {
  const system = await loadSystem(module);
  const spec = specOf({ backend: 'sim', system, workload: 'queue', timeLimitMs: 3000, rate: 20, nemeses: [] }, 1);
  const { results } = await simulateRun(spec, { system: system.definition });
  expect(results.warnings?.map(({ sentence }) => sentence)).toContainEqual(
    expect.stringContaining('not checked for hangs'),
  );
});

it.each([
  ['forgets', /handler of GET \/id waits at \S*server.mjs:10 /],
  ['leaks', /took 2 connections from a pool at \S*server.mjs:11,.* from \S*pool.mjs:6\b/],
])('names the line of a handler that %s', (style, cause) =>
  withDirectory(async (directory) => {
    const flags = `--option style=${style} --workload unique-ids --backend sim --nemesis none --seed 1 --time-limit 2 --rate 20`;
    const { stdout } = await run(['run', '--system', module, ...flags.split(' '), '--runs-dir', directory]);
    expect(stdout.replaceAll(/\s+/g, ' ')).toMatch(cause);
  }),
);
