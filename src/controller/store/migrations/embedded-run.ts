// The migrations of the run in `report.html`. Its field `test` has a version of its own.

import { type Migration, migrate } from '../../../base/stored-format.ts';
import { type Fields, isRecord, recordOf } from '../../../base/value-checks.ts';
import { fromFaultPlan, testMigrations } from './test-record.ts';

export const embeddedRunMigrations: readonly Migration[] = [fromUnversioned];

/** bb935655 listed the faults of a run in Docker beside its options. */
function fromUnversioned({ faults, ...run }: Fields): Fields {
  if (!Array.isArray(faults) || !isRecord(run['test'])) {
    return run;
  }
  const test = recordOf(migrate(run['test'], testMigrations.slice(0, 1), 'the report'));
  return {
    ...run,
    test: { ...test, options: { plannedEpisodes: fromFaultPlan(faults), ...recordOf(test['options']) } },
  };
}
