import { independently } from '../checker/compose.ts';
import { checkSetFull } from '../checker/invariants/set-full.ts';
import type { KeyedRequestClient } from '../system/typed-clients.ts';
import { readAt } from './final-reads.ts';
import { mix } from './generators.ts';
import { keyOptionsOf, type ObjectRun, perKey } from './per-key.ts';
import { kinds, resultOf } from './results.ts';
import type { Workload } from './workload.ts';

export const requests: Workload<KeyedRequestClient> = {
  name: 'requests',
  summary:
    'makes requests with unique keys, and reads which took effect; each must do so exactly once, however often it was retried',
  // Requests are split into groups of limited size that share a key prefix. A read records only the requests in its own group, because recording all
  // of them on every read would make the history too large.
  options: { keys: 2, operations: 250 },
  start: (context) => perKey(context, { ...keyOptionsOf(context), readsAllNodes: true }, oneGroup),
  operations: {
    request: async (client, request: string) => void (await client.request(request)),
    read: async (client, _value, { key }) => {
      const prefix = `${key}-`;
      return resultOf('effects', await client.effects(prefix), kinds.texts).filter((one) => one.startsWith(prefix));
    },
  },
  promises: ['linearizable', 'eventual'],
  converges: true,
  checkers: {
    'exactly-once': (history, { promise }) =>
      independently((part) =>
        checkSetFull(part, {
          linearizable: promise === 'linearizable',
          eventual: promise === 'eventual',
          labels: words,
        }),
      )(history),
  },
};

const words = {
  noun: 'request',
  verb: 'made',
  present: 'have taken effect',
  repeated: (request: string) => `Request ${request} took effect more than once`,
  stayed: 'took effect once',
};

function oneGroup(group: string): ObjectRun {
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
