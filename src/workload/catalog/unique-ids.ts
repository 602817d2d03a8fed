import { checkUniqueIds } from '../../checker/invariants/unique-ids.ts';
import type { IdClient } from '../../system/typed-clients.ts';
import { kinds, resultOf } from '../results.ts';
import type { Workload } from '../workload.ts';

export const uniqueIds: Workload<IdClient> = {
  name: 'unique-ids',
  summary: 'asks for ids; judged by whether each is handed out once',
  start: () => {
    const generate = () => ({ f: 'generate' });
    return { next: generate, probe: generate };
  },
  operations: { generate: async (client) => resultOf('generate', await client.generate(), kinds.id) },
  checkers: { 'unique-ids': checkUniqueIds },
};
