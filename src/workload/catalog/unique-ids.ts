import { checkUniqueIds } from '../../checker/invariants/unique-ids.ts';
import type { IdClient } from '../../system/typed-clients.ts';
import { expectResult, resultTypes } from '../results.ts';
import type { Workload } from '../workload.ts';

export const uniqueIds: Workload<IdClient> = {
  name: 'unique-ids',
  summary: 'generates IDs; checks that all are unique',
  start: () => {
    const generate = () => ({ f: 'generate' });
    return { next: generate, probe: generate };
  },
  operations: { generate: async (client) => expectResult('generate', await client.generate(), resultTypes.id) },
  checkers: { 'unique-ids': checkUniqueIds },
};
