import { defineWorkload, mix, readAt } from 'raft-chaos';
import { defineInvariant } from 'raft-chaos/checker';

const twice = (keys) =>
  new Set(keys).size === keys.length ? undefined : keys.find((key, index) => keys.indexOf(key) !== index);
export default defineWorkload({
  name: 'once',
  summary: 'announces keys; no subscriber may get one twice',
  client: 'requests',
  start: () => {
    let count = 0;
    const request = () => ({ f: 'request', value: `k${count++}` });
    const read = () => ({ f: 'read' });
    return {
      next: mix([3, request], [1, read]),
      nextRead: read,
      probe: request,
      finalReads: (nodes) => readAt(nodes, read()),
    };
  },
  operations: { request: (client, key) => client.request(key), read: (client) => client.effects('') },
  traits: { read: { access: 'read' } },
  checkers: {
    once: defineInvariant((calls) =>
      calls
        .filter(({ f, outcome, output }) => f === 'read' && outcome === 'ok' && twice(output) !== undefined)
        .slice(0, 1)
        .map((call) => ({ kind: 'twice', sentence: `${twice(call.output)} came twice.`, calls: [call] })),
    ),
  },
});
