import { expect, it } from 'vitest';
import { ChaosError } from '../../src/base/errors.ts';
import { parseOptions } from '../../src/base/options.ts';
import { optionsOfCommand } from '../../src/controller/spec/command.ts';
import { runOptions } from '../../src/controller/spec/run-options.ts';
import { createTestCase } from '../../src/runner/nightly/plan.ts';
import { runInProcess } from '../cli/command-line.ts';
import { pageAt } from '../support/pages.ts';

const rows = pageAt('CHANGELOG.md')
  .split('\n')
  .filter((line) => line.startsWith('| `'))
  .map((line) => line.split(' | ').map((cell) => [...cell.matchAll(/`(.+?)`/g)].map(([, code]) => code!)));

function replacementsOf(removed: string): readonly string[] {
  const row = rows.find(([names]) => names!.includes(removed));
  expect(row, `the changelog has no row for ${removed}`).toBeDefined();
  return row![1]!;
}

/** Validates the options of a simulated run, without starting it. */
async function plan(flags: string) {
  const options = optionsOfCommand(`raft-chaos run --backend sim --seed 1 ${flags}`);
  return await createTestCase(options, { hasDocker: false });
}

it.each([
  ['--episodes', '--episodes 3'],
  ['--quiet-time', '--quiet-time 3'],
  ['every=dense', '--nemesis kill:every=dense'],
  ['every=write', '--nemesis kill:every=write'],
  ['every=election', '--nemesis kill:every=election'],
  ['every=candidacy', '--nemesis kill:every=candidacy'],
  ['times=', '--nemesis kill:times=1'],
  ['from=', '--nemesis kill:from=1'],
  ['until=', '--nemesis kill:until=9'],
  ['run crash-points', 'crash-points'],
])('replaces %s with options that a run accepts', async (removed, flags) => {
  await expect(plan(flags)).rejects.toThrow(ChaosError);
  const examples = replacementsOf(removed).filter((code) => /^--\S+ /.test(code));
  expect(examples).not.toEqual([]);
  for (const example of examples) {
    expect(await plan(example)).toMatchObject({ seed: 1 });
  }
});

it('replaces --burst with a scenario that exists', async () => {
  expect(() => parseOptions(runOptions, { burst: 2 } as object)).toThrow(/burst/);
  await expect(plan(replacementsOf('--burst')[0]!)).rejects.toThrow(/races does not apply: it needs a database/);
});

it.each([
  ['run --shards', 'run --shards 2'],
  ['--check-timeout', 'run --check-timeout 1'],
  ['model check --search', 'model check --search dfs'],
  ['model explore --time', 'model explore --time 1'],
])('replaces %s with a command that has those options', async (removed, command) => {
  expect((await runInProcess(command.split(' '))).stderr).toMatch(/unknown option/);
  const words = replacementsOf(removed)
    .find((code) => /^\w.* --/.test(code))!
    .split(' ');
  const name = words.slice(
    0,
    words.findIndex((word) => word.startsWith('--')),
  );
  const { stdout } = await runInProcess([...name, '--help-all']);
  expect(words.filter((word) => word.startsWith('--') && !stdout.includes(`${word} <`))).toEqual([]);
});

it.each(['check --global-versions', 'check --log-patterns'])('replaces %s with a function', async (removed) => {
  expect((await runInProcess([...removed.split(' '), 'history.jsonl'])).stderr).toMatch(/unknown option/);
  const name = replacementsOf(removed).find((code) => /^check[A-Z]/.test(code))!;
  expect(await import('../../src/checker/index.ts')).toHaveProperty(name, expect.any(Function));
});

it('replaces raft-chaos raft with the command of the Raft package', async () => {
  expect((await runInProcess(['raft', 'backup', 'a', 'b'])).stderr).toMatch(/unknown command/);
  expect(pageAt('src/raft/admin.ts')).toContain(`Usage: ${replacementsOf('raft-chaos raft')[0]} backup`);
});
