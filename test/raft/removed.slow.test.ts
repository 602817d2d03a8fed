import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { node } from './rafts.ts';
import { withoutThird } from './removed.fixtures.ts';

it('a node that has lost its directory is told why its old name is rejected', async () => {
  const { all, rafts, notices } = await withoutThird();
  const [first, , third] = rafts;
  await third.stop();
  rmSync(all[2].path, { recursive: true });
  await node({ ...all[2], join: true }).start();
  await expect(
    first.changeMembership({ voters: all[0].peers }, { expected: first.status().members, timeoutMs: 2000 }),
  ).rejects.toThrow();
  const reasons = notices['n3']
    ?.filter(({ code }) => code === 'directory-mismatch')
    .map(({ what: description }) => description);
  expect(reasons?.join()).toContain('Rejoin n3 under a new name');
});
