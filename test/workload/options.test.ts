import { expect, it } from 'vitest';
import { askedWorkload } from '../../src/cli/run-options.ts';
import { completeOptions } from '../../src/controller/options.ts';
import { commandOf } from '../../src/controller/run-command.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import type { ListOperation } from '../../src/system/typed-clients.ts';

async function invocationsOf(workload: string) {
  const given = { backend: 'sim', nodeCount: 1, nemeses: [], timeLimitMs: 500 } as const;
  const options = completeOptions({ ...given, readers: { count: 0 }, ...(await askedWorkload(workload)) }, 1);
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

it('replaces an independent key after so many operations', async () => {
  const keys = (await invocationsOf('set:keys=1:operations=2')).map(({ key }) => key);
  expect(keys.slice(keys.indexOf('k2')).slice(0, 5)).toEqual(['k2', 'k2', 'k3', 'k3', 'k4']);
});

it.each([
  ['append:kyes=2', 'it has no option kyes'],
  ['append:keys', 'keys must be a whole number'],
  ['append:keys=0', 'keys must be a whole number'],
  ['append:keys=1.5', 'keys must be a whole number'],
  ['queue:keys=2', 'it has no option keys'],
])('refuses --workload %s', async (asked, problem) => {
  await expect(askedWorkload(asked)).rejects.toThrow(problem);
});
