import * as fc from 'fast-check';
import { describe, expect, it, type TestOptions } from 'vitest';
import type { Step } from '../../../src/raft/protocol/events.ts';
import { scaled } from '../../support/scale.ts';
import { mutants } from './mutants.ts';
import { Player, type Schedule, schedules } from './schedules.ts';

/** The cluster's invariants throw at once where they are broken. */
function play({ config, events }: Schedule, step?: Step): Player {
  const player = new Player(config, step && { step });
  for (const scheduleEvent of events) {
    player.play(scheduleEvent);
  }
  player.assertLiveness();
  return player;
}

function testMutants(cases: typeof mutants, options: TestOptions = {}): void {
  it.each(cases)('detects the mutant: $name', options, async ({ step }) => {
    const keepsGuarantees = fc.property(schedules, (schedule) => void play(schedule, step));
    await expect(fc.assert(keepsGuarantees, { numRuns: 2000, endOnFailure: true })).rejects.toThrow('Property failed');
  });
}

const count = scaled(150);

describe('any schedule', () => {
  testMutants(mutants.slice(0, 2));
  testMutants(mutants.slice(2), { tags: 'slow' });

  it('keeps all guarantees, and the cluster recovers once everything works again', { tags: 'slow' }, async () => {
    const seen = { elections: 0, committed: 0, installed: 0, changes: 0, transfers: 0, reads: 0 };
    await fc.assert(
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
});
