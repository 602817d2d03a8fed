import { independently } from '../checker/compose.ts';
import { checkSetFull } from '../checker/invariants/set-full.ts';
import type { KeyedRequestClient } from '../system/typed-clients.ts';
import { readAt } from './final-reads.ts';
import { mix } from './generators.ts';
import { type KeyRun, keyOptions, perKey } from './per-key.ts';
import { expectResult, resultTypes } from './results.ts';
import type { Workload } from './workload.ts';

export const requests: Workload<KeyedRequestClient> = {
  name: 'requests',
  summary: 'sends requests with unique idempotency keys; checks that each takes effect exactly once, despite retries',
  // Requests are split into groups of limited size that share a key prefix. A read records only the requests in its own group, because recording all
  // of them on every read would make the history too large.
  options: { keys: 2, operations: 250 },
  start: (context) => perKey(context, { ...keyOptions(context), readsAllNodes: true }, groupWorkload),
  operations: {
    request: async (client, request: string) => void (await client.request(request)),
    read: async (client, _value, { key }) => {
      const prefix = `${key}-`;
      return expectResult('effects', await client.effects(prefix), resultTypes.strings).filter((request) =>
        request.startsWith(prefix),
      );
    },
  },
  guarantees: ['linearizable', 'eventual'],
  converges: true,
  checkers: {
    'exactly-once': (history, { guarantee }) =>
      independently((keyHistory) =>
        checkSetFull(keyHistory, {
          linearizable: guarantee === 'linearizable',
          eventual: guarantee === 'eventual',
          labels,
        }),
      )(history),
  },
};

const labels = {
  noun: 'request',
  verb: 'made',
  present: 'have taken effect',
  repeated: (request: string) => `Request ${request} took effect more than once`,
  stayed: 'took effect once',
};

function groupWorkload(group: string): KeyRun {
  let last = 0;
  const request = () => ({ f: 'request', value: `${group}-${++last}` });
  const read = () => ({ f: 'read' });
  return {
    next: mix([3, request], [1, read]),
    nextRead: read,
    probe: request,
    finalReads: (nodes) => readAt(nodes, read()),
  };
}
