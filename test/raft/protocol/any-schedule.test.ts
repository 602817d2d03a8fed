import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Step } from '../../../src/raft/protocol/events.ts';
import { isLong } from '../../support/long.ts';
import { mutants } from './mutants.ts';
import { Player, type Schedule, schedules } from './schedules.ts';

const count = Number(process.env['RAFT_CHAOS_SCHEDULES'] ?? 150);

/** The cluster's invariants throw at once where they are broken. */
function play({ config, events }: Schedule, step?: Step): Player {
  const player = new Player(config, step && { step });
  for (const scheduleEvent of events) {
    player.play(scheduleEvent);
  }
  player.assertLiveness();
  return player;
}

describe('any schedule', () => {
  it.runIf(isLong)('keeps all guarantees, and the cluster recovers once everything works again', () => {
    const seen = { elections: 0, committed: 0, installed: 0, changes: 0, transfers: 0, reads: 0 };
    fc.assert(
      fc.property(schedules, (schedule) => {
        const { cluster } = play(schedule);
        seen.elections += cluster.invariants.elections;
        seen.committed += cluster.invariants.committed;
        seen.installed += cluster.invariants.installed;
        seen.changes += cluster.done('change-membership');
        seen.transfers += cluster.done('transfer-leadership');
        seen.reads += cluster.done('read');
      }),
      { numRuns: count },
    );
    // A property that nothing exercises proves nothing.
    for (const [description, count] of Object.entries(seen)) {
      expect(count, description).toBeGreaterThan(20);
    }
  });

  it.each(mutants.filter((_, index) => isLong || index < 2))('detects the mutant: $name', ({ step }) => {
    const caught = fc.check(
      fc.property(schedules, (schedule) => void play(schedule, step)),
      { numRuns: 2000, endOnFailure: true },
    );
    expect(caught.failed).toBe(true);
  });
});
