// @module-tag slow

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, withDirectory, writeFiles } from '../cli/command-line.ts';

/** Simulates a style of the system `degraded`, with these `fields` added to its definition. */
function simulate(style: string, flags: string, fields = '') {
  const folder = join(import.meta.dirname, 'accuracy');
  const module = `import degraded from ${JSON.stringify(join(folder, 'systems/degraded.mjs'))};
    export default { ...degraded, program: ${JSON.stringify(join(folder, 'services/degraded.js'))}, ${fields} };`;
  return withDirectory(async (directory) => {
    writeFiles(directory, { 'system.mjs': module });
    const options = `--backend sim --workload register --seed 1 --option style=${style} ${flags} --json`.split(' ');
    const { stdout } = await run([
      'run',
      '--system',
      join(directory, 'system.mjs'),
      '--runs-dir',
      directory,
      ...options,
    ]);
    return JSON.parse(stdout);
  });
}

const noFault = '--nemesis none --time-limit 20 --rate 5';
const pause = '--nemesis pause:at=1:for=2 --time-limit 8 --rate 30';
const replicated = "kind: 'replicated', failoverMs: 5000";

it.each([
  ['ok-slow-cas', noFault, ''],
  ['ok-slow-cas', noFault, replicated],
  ['ok-slow-cas', pause, ''],
  ['ok-slow-read', noFault, replicated],
  ['ok-slow-at-times', noFault, ''],
  ['ok-slow-at-times', pause, replicated],
])('does not blame a system in the style %s: %s %s', async (style, flags, fields) => {
  const { valid, anomalies, checkers } = await simulate(style, flags, fields);
  expect({ valid, anomalies }).toEqual({ valid: 'unknown', anomalies: [] });
  expect(JSON.stringify(checkers)).toContain('--op-timeout');
});

it('passes a slow operation with a longer --op-timeout', async () => {
  const { valid, stats } = await simulate('ok-slow-cas', `${noFault} --op-timeout 10`);
  expect(stats.latencyNs.max).toBeGreaterThanOrEqual(3e9);
  expect(valid).toBe(true);
});

it.each(['', replicated])('blames an operation that times out only since a fault: %s', async (fields) => {
  expect(await simulate('bad-stalled-cas', pause, fields)).toMatchObject({ valid: false });
});

it.each([
  ['ok-hung-reads', true, 'read'],
  ['bad-hung-cas', false, 'cas'],
])('if reads may time out, whether the style %s passes is %s', async (style, passes, hung) => {
  const { valid, stats } = await simulate(style, pause, 'expectedErrors: [/^read: timed out/]');
  expect(stats.byFunction[hung].info).toBeGreaterThan(1);
  expect(valid === true).toBe(passes);
});

it('does not pass the recovery of a system that misses its timeout between two faults', async () => {
  const { checkers } = await simulate('bad-late', '--nemesis pause --scenario standard --rate 5 --final-restart none');
  expect(checkers.recovery).toMatchObject({ valid: 'unknown', reason: expect.stringContaining('faults ended early') });
});
