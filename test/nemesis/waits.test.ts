import { expect, it } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { Waits } from '../../src/nemesis/waits.ts';
import { virtualClock } from '../../src/simulator/world/clock.ts';

it('stopping ends the waits of all forks, also of later ones, but not those of the parent', async () => {
  const clock = virtualClock();
  const wait = new Waits({ clock } as unknown as Cluster, Infinity);
  wait.fork().stop();
  expect(wait.isStopped).toBe(false);

  clock.setTimer(5, () => wait.stop());
  await clock.drive(wait.fork().fork().sleep(1000));
  expect(clock.nowNs()).toBe(5e6);
  expect(wait.fork().isStopped).toBe(true);
});
