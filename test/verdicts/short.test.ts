// @module-tag integration

import { expect, it } from 'vitest';
import { runSuite, writeSuite } from './fixtures.ts';

const shortenUrl = new URL('short/shorten.mjs', import.meta.url);

/** A cluster in which a replica that fell far behind never catches up, unless it is `ok-plain`. */
function stuck(name: string, style: string, fields: object) {
  const system = `--system test/verdicts/accuracy/systems/stuck.mjs --option style=${style}`;
  const command = `raft-chaos run ${system} --workload unique-ids --backend sim --seeds 10 --rate 10`;
  return { name, command, backend: 'sim', seeds: [1], swarmSize: 10, ...fields };
}

function runShort(cases: readonly object[], rotation = 0) {
  const source = `import { shorten } from '${shortenUrl}';
    export default shorten(${JSON.stringify(cases)}, ${rotation});`;
  return runSuite(writeSuite(source));
}

it("starts with the bug's scenario, rotates the seed of a correct system, and says what it leaves out", () => {
  const cases = [
    stuck('correct', 'ok-plain', { is: 'correct' }),
    stuck('broken', 'bad-behind-once', { is: 'broken', foundBy: 'long-outage' }),
    stuck('rare', 'bad-snapshot', { is: 'broken' }),
    stuck('in-docker', 'ok-plain', { is: 'correct', backend: 'docker' }),
  ];
  const { status, stdout, stderr } = runShort(cases, 12);
  expect(status, stderr).toBe(0);
  expect(stdout).toContain('RAFT_CHAOS_TEST_SEED=12');
  expect(stdout).toMatch(/^correct, seed 3: valid \(1 runs/m);
  expect(stdout).toMatch(/^broken, seed 2: invalid \[.+\] \(1 runs/m);
  expect(stdout).toMatch(/Docker.*: 1\n.*packages: 0\n.*no scenario.*: 1\n/);
});

it('fails on a false alarm, on a bug that several seeds miss, and on an unknown scenario', () => {
  const cases = [
    stuck('alarm', 'bad-behind-once', { is: 'correct' }),
    stuck('missed', 'ok-plain', { is: 'broken', foundBy: 'overlap' }),
    stuck('typo', 'bad-behind-once', { is: 'broken', foundBy: 'long-outrage' }),
  ];
  const { status, stdout, stderr } = runShort(cases, 1);
  expect(status).toBe(1);
  expect(stdout).toMatch(/^missed, .* \(6 runs/m);
  expect(stderr).toMatch(/^alarm .*: invalid$/m);
  expect(stderr).toMatch(/^missed .*: valid$/m);
  expect(stderr).toMatch(/^typo .*: harness failure\n.*long-outrage/m);
});
