import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess } from './command-line.ts';

const listWith = (variables: Record<string, string>) => runInProcess(['list', 'checkers'], variables);

it.each([
  [{ RAFT_CHAOS_TOTAL_AMMOUNT: '100' }, 'Did you mean RAFT_CHAOS_TOTAL_AMOUNT?'],
  [{ raft_chaos_nodes: '3' }, 'raft_chaos_nodes is no option'],
  [{ RAFT_CHAOS_GLOBAL_VERSIONS: 'true' }, 'CHANGELOG.md'],
  [{ RAFT_CHAOS_JSON: 'flase' }, 'expected true or false'],
])('refuses %j', async (variables, message) => {
  expect(await listWith(variables)).toMatchObject({ status: 254, stderr: expect.stringContaining(message) });
});

it('accepts the options of other commands, empty variables, and a switch that is off', async () => {
  const variables = { RAFT_CHAOS_BUDGET: '1h', RAFT_CHAOS_OTHER: '', RAFT_CHAOS_OPTION_X: '1', RAFT_CHAOS_JSON: 'off' };
  expect(await listWith(variables)).toMatchObject({ status: 0, stdout: expect.not.stringMatching(/^[[{]/) });
});

it('accepts every variable that the manual and the action name', async () => {
  const root = join(import.meta.dirname, '../..');
  const names = globSync(['docs/{guides,reference,tutorials}/*.md', '.github/**/*.{md,yml}', 'action.yml'], {
    cwd: root,
  })
    .flatMap((path) => readFileSync(join(root, path), 'utf8').match(/RAFT_CHAOS_\w+/g) ?? [])
    .filter((name) => name !== 'RAFT_CHAOS_CONFIG');
  expect(names.length).toBeGreaterThan(20);
  expect(await listWith(Object.fromEntries(names.map((name) => [name, '1'])))).toMatchObject({ status: 0 });
});
