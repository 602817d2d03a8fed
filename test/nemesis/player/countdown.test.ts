import { expect, it } from 'vitest';
import { Countdown } from '../../../src/nemesis/player/countdown.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

it('stopping ends the sleeps of all forks, also of later ones, but not those of the parent', async () => {
  const clock = virtualClock();
  const countdown = new Countdown(clock, Infinity);
  countdown.fork().stop();
  expect(countdown.isOver).toBe(false);

  clock.setTimer(5, () => countdown.stop());
  await clock.drive(countdown.fork().fork().sleep(1000));
  expect(clock.nowNs()).toBe(5e6);
  expect(countdown.fork().isOver).toBe(true);
});

it('lets no sleep outlast it', async () => {
  const clock = virtualClock();
  const countdown = new Countdown(clock, 7e6);
  await clock.drive(countdown.fork().sleep(1000));
  expect([clock.nowNs(), countdown.isOver]).toEqual([7e6, true]);
});
