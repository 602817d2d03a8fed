// @module-tag slow

import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';

const followers = resolve('test/verdicts/accuracy/systems/followers.mjs');

function run(system: string, style: string, directory: string) {
  const args = `--option style=${style} --workload unique-ids --backend sim --seed 1 --nemesis none --time-limit 2 --rate 30`;
  return runInProcess(['run', '--system', system, ...args.split(' '), '--runs-dir', directory]);
}

it.each([
  ['ok-plain', 0, /had equal digests at equal indexes/],
  ['bad-digest', 1, /diverged: .*at index \d+, .*n3 has/],
  ['bad-unapplied', 1, /not-converged: n3 .*still differed after 30 s: .*n3 at index 20/],
])('compares replicas that no client reads: %s', async (style, expectedStatus, output) => {
  const { status, stdout } = await withDirectory((directory) => run(followers, style, directory));
  expect(stdout.replace(/\s+/g, ' ')).toMatch(output);
  expect(status).toBe(expectedStatus);
});

it.each([
  ['{ index: 1, digest: node.name }', 1, /diverged/],
  [`{ index: '1', digest: 'a' }`, 2, /reported no digest: .*expected { index: an integer/],
  [`async () => { throw new Error('no such endpoint'); }`, 2, /reported no digest: .*no such endpoint/],
  [`node.name === 'n3' && ++polls > 3 ? undefined : { index: 1, digest: 'a' }`, 0, /status of n3 had no digest/],
  [`node.name === 'n1' ? { index: 1, digest: 'a' } : undefined`, 0, /status of n2 and n3 had no digest/],
])('says why not all replicas agreed if `applied` is %s', async (applied, expectedStatus, output) => {
  const { status, stdout } = await withDirectory((directory) => {
    const module = join(directory, 'system.mjs');
    const program = resolve(followers, '../../services/followers.js');
    writeFileSync(
      module,
      `import system from '${followers}';
      let polls = 0;
      const status = async (node) => ({ isLeader: node.name === 'n1', applied: ${applied} });
      export default { ...system, program: '${program}', status };`,
    );
    return run(module, 'ok-plain', directory);
  });
  expect(stdout.replace(/\s+/g, ' ')).toMatch(output);
  expect(status).toBe(expectedStatus);
});
