// @module-tag slow

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runSuite, writeSuite } from './fixtures.ts';

const { root, wrongRuns } = (await import(join(import.meta.dirname, 'case.mjs'))) as {
  root: string;
  wrongRuns(testCase: object, runs: readonly object[]): readonly object[];
};

function simulatedCase(name: string, is: string) {
  const options = '--workload register --backend sim --seeds 10 --shrink 0';
  const command = `raft-chaos run --system test/verdicts/accuracy/systems/${name}.mjs ${options}`;
  return { name, is, command, backend: 'sim', seeds: [1] };
}

const cases = [simulatedCase('forgetful', 'correct'), simulatedCase('missing', 'broken')];
const suite = `export default ${JSON.stringify({ cases })};`;

it('fails on a wrong verdict and on a harness failure, and counts both in the matrix', () => {
  const { status, stdout, stderr } = runSuite(writeSuite(suite));
  expect(status).toBe(1);
  expect(stdout).toMatch(/^correct +0 +1 +0 +0\nbroken +0 +0 +0 +1$/m);
  expect(stderr).toMatch(/^forgetful .*: invalid$/m);
  expect(stderr).toMatch(/^missing .*: harness failure$/m);
});

it('refuses a filter that matches nothing', () => {
  expect(runSuite(writeSuite(suite), ['typo']).status).toBe(254);
});

describe('--shard', () => {
  const letters = `export default {
    cases: [...'abcde'].map((name) => ({ name, is: 'correct', backend: 'sim', seeds: [1] })),
    run: (_, seed) => ({ seed, valid: true, kinds: '', summary: '' }),
  };`;
  const runShard = (shard: string) => runSuite(writeSuite(letters), ['--shard', shard]);

  it('gives each case to exactly one shard', () => {
    const names = ['1/3', '2/3', '3/3'].map((shard) => runShard(shard).stdout.match(/^\w(?=, seed)/gm));
    expect(names).toEqual([['a', 'd'], ['b', 'e'], ['c']]);
  });

  it.each(['0/2', '3/2', '2', '6/6'])('refuses %s, which would pass without running a case', (shard) => {
    expect(runShard(shard).status).toBe(254);
  });
});

it.each([
  [{ is: 'correct' }, [true, true], 0],
  [{ is: 'correct' }, [true, false, 'unknown', null], 3],
  [{ is: 'correct', accepts: { unknown: 'a reason' } }, ['unknown', false], 1],
  [{ is: 'broken' }, [true, false], 0],
  [{ is: 'broken' }, [true, 'unknown'], 2],
  [{ is: 'broken' }, [false, null], 1],
  [{ is: 'broken', kinds: ['lost'] }, [false], 0],
  [{ is: 'broken', kinds: ['duplicated'] }, [false], 1],
  [{ is: 'broken', accepts: { unknown: 'a reason' } }, ['unknown'], 0],
  [{ is: 'broken', accepts: { unknown: 'a reason' } }, [true], 1],
  [{ is: 'broken', accepts: { miss: 'a reason' } }, [true, null], 1],
])('the case %j with the verdicts %j has %i wrong runs', (testCase, verdicts, count) => {
  const runs = verdicts.map((valid) => ({ valid, kinds: 'stale lost' }));
  expect(wrongRuns(testCase, runs)).toHaveLength(count);
});

it.each(['short', 'accuracy', 'npm-bugs', 'packages', 'found'])(
  'the cases of %s have unique names, and their files exist',
  async (folder) => {
    const module = await import(join(import.meta.dirname, folder, 'suite.mjs'));
    const all: readonly { name: string; command: string; prepare?: () => void }[] = module.default.cases;
    expect(new Set(all.map(({ name }) => name)).size).toBe(all.length);
    for (const { prepare } of all) {
      prepare?.();
    }
    const files = all.flatMap(({ command }) => command.match(/\w+\/[\w/.-]+/g) ?? []);
    expect(files.filter((file) => !existsSync(join(root, file)))).toEqual([]);
  },
);
