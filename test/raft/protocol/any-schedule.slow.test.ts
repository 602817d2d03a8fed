import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { scaled } from '../../support/scale.ts';
import { play, testMutants } from './any-schedule.fixtures.ts';
import { mutants } from './mutants.ts';
import { schedules } from './schedules.ts';

const count = scaled(150);

describe('any schedule', () => {
  it('keeps all guarantees, and the cluster recovers once everything works again', () => {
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

  testMutants(mutants.slice(2));
});
