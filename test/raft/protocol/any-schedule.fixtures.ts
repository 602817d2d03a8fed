import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Step } from '../../../src/raft/protocol/events.ts';
import type { mutants } from './mutants.ts';
import { Player, type Schedule, schedules } from './schedules.ts';

/** The cluster's invariants throw at once where they are broken. */
export function play({ config, events }: Schedule, step?: Step): Player {
  const player = new Player(config, step && { step });
  for (const scheduleEvent of events) {
    player.play(scheduleEvent);
  }
  player.assertLiveness();
  return player;
}

export function testMutants(cases: typeof mutants): void {
  it.each(cases)('detects the mutant: $name', ({ step }) => {
    const caught = fc.check(
      fc.property(schedules, (schedule) => void play(schedule, step)),
      { numRuns: 2000, endOnFailure: true },
    );
    expect(caught.failed).toBe(true);
  });
}
