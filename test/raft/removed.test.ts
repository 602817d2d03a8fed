import { expect, it } from 'vitest';
import { bytes, eventually } from './rafts.ts';
import { withoutThird } from './removed.fixtures.ts';

it('a removed node reports that in its status, in a notice and to its clients', async () => {
  const { all, rafts, notices } = await withoutThird();
  const [first, , third] = rafts;
  await eventually(() => third.status().isRemoved);
  expect(notices['n3']?.map(({ code }) => code)).toContain('removed');
  for (const requested of [third.broadcast(bytes('m')), third.read()]) {
    await expect(requested).rejects.toMatchObject({ code: 'removed', remedy: expect.stringContaining('another node') });
  }
  expect(first.status().isRemoved).toBe(false);
  await first.changeMembership({ voters: all[0].peers }, { expected: first.status().members });
  expect(await third.broadcast(bytes('back'))).toBeGreaterThan(0);
  expect(third.status().isRemoved).toBe(false);
});
