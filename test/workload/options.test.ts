import { expect, it } from 'vitest';
import { parseOption } from '../../src/base/options.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { commandOf } from '../../src/controller/spec/command.ts';
import { codeOptions } from '../../src/controller/spec/run-options.ts';
import { loadWorkload } from '../../src/controller/spec/user-module.ts';
import type { ListOperation } from '../../src/system/typed-clients.ts';
import { specOf } from '../support/spec.ts';

async function specWith(text: string) {
  const workload = await loadWorkload(parseOption('--workload', codeOptions.workload.type, text));
  const request = { backend: 'sim', nodeCount: 1, nemeses: [], timeLimitMs: 500 } as const;
  return specOf({ ...request, readers: { count: 0 }, workload }, 1);
}

async function invocationsOf(workload: string) {
  const options = await specWith(workload);
  expect(commandOf(options)).toContain(`--workload ${workload} `);
  const { operations } = await simulateRun(options);
  const load = operations.slice(
    0,
    operations.findIndex(({ f }) => f === 'recovery'),
  );
  return load.filter(({ type, process }) => type === 'invoke' && process !== 'nemesis');
}

it('limits the writes of a key and the length of a transaction', async () => {
  const transactions = (await invocationsOf('append:keys=1:writes=3:length=2')).map(
    ({ value }) => value as readonly ListOperation[],
  );
  expect(Math.max(...transactions.map(({ length }) => length))).toBe(2);
  const appended = transactions.flat().flatMap(([f, , value]) => (f === 'append' ? [value] : []));
  expect(appended.slice(0, 7)).toEqual([1, 2, 3, 1, 2, 3, 1]);
});

it('replaces an independent key after the configured number of operations', async () => {
  const keys = (await invocationsOf('set:keys=1:operations=2')).map(({ key }) => key);
  expect(keys.slice(keys.indexOf('k2')).slice(0, 5)).toEqual(['k2', 'k2', 'k3', 'k3', 'k4']);
});

it.each([
  ['append:kyes=2', 'unknown option kyes'],
  ['append:keys', 'expected NAME=VALUE'],
  ['append:keys=0', 'keys must be an integer'],
  ['append:keys=1.5', 'keys must be an integer'],
  ['queue:keys=2', 'unknown option keys'],
])('refuses --workload %s', async (argument, problem) => {
  await expect(specWith(argument)).rejects.toThrow(problem);
});
