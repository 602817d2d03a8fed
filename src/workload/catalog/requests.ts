import { independently } from '../../checker/compose.ts';
import { checkSetFull } from '../../checker/invariants/set-full.ts';
import { withStalledWork } from '../../checker/invariants/stalled.ts';
import type { KeyedRequestClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { mix } from '../generators.ts';
import { type KeyRun, keyOptions, perKey } from '../per-key.ts';
import { expectResult, resultTypes } from '../results.ts';
import type { OperationGenerator, Workload } from '../workload.ts';

/**
 * Tests that a service applies each request exactly once, such as an order or a payment. The
 * requests that have taken effect form a set, so the checker for sets finds the lost and the
 * repeated ones.
 */
export const requests: Workload<KeyedRequestClient> = {
  name: 'requests',
  summary: 'sends requests with unique idempotency keys; checks that each takes effect exactly once, despite retries',
  // Requests are split into groups of limited size that share a key prefix. A read records only the
  // requests in its own group, because recording all of them on every read would make the history
  // too large. `perKey` treats each group as one key, so `keys` and `key` below refer to groups,
  // and not to idempotency keys.
  options: { keys: 2, operations: 250 },
  start: (context) => {
    const isIdempotent = context.optionalGuarantees?.includes('idempotent') === true;
    return perKey(context, { ...keyOptions(context), readsAllNodes: true, isComposite: true }, (group) =>
      groupWorkload(group, { isIdempotent }),
    );
  },
  operations: {
    request: async (client, request: string) => void (await client.request(request)),
    read: async (client, _value, { key }) => {
      const prefix = `${key}-`;
      const effects = expectResult('effects', await client.effects(prefix), resultTypes.strings);
      return effects.filter((request) => request.startsWith(prefix));
    },
  },
  traits: { read: { access: 'read' } },
  guarantees: ['linearizable', 'eventual'],
  optionalGuarantees: ['idempotent'],
  converges: true,
  checkers: {
    'exactly-once': (history, { guarantee, optionalGuarantees, isPrefix }) => {
      const options = { linearizable: guarantee === 'linearizable', eventual: guarantee === 'eventual', labels };
      const checkGroups = independently((groupHistory) => checkSetFull(groupHistory, options));
      const result = withStalledWork(checkGroups(history), history);
      // The effect of a failed request is accepted if a repetition of it does not fail.
      return isPrefix && optionalGuarantees?.includes('idempotent')
        ? { ...result, anomalies: result.anomalies.filter(({ kind }) => kind !== 'unexpected') }
        : result;
    },
  },
};

const labels = {
  noun: 'request',
  verb: 'made',
  present: 'have taken effect',
  repeated: (request: string) => `Request ${request} took effect more than once`,
  stayed: 'took effect once',
};

/** The share of requests that repeat a completed one, as a client's retry does. */
const retryRatio = 0.25;

function groupWorkload(group: string, { isIdempotent }: { readonly isIdempotent: boolean }): KeyRun {
  let last = 0;
  /** The latest request, until it has been sent twice. */
  let repeatable: { readonly value: string; isPending: boolean } | null = null;
  const request = () => ({ f: 'request', value: `${group}-${++last}` });

  // A pending request is always repeated, because only overlapping copies reveal a race in which
  // the service finds the idempotency key unused twice, before it stores the key.
  const requestOrRepeat: OperationGenerator = ({ random }) => {
    if (repeatable !== null && (repeatable.isPending || random.fraction() < retryRatio)) {
      const { value } = repeatable;
      repeatable = null;
      return { f: 'request', value };
    }
    const fresh = request();
    repeatable = { value: fresh.value, isPending: true };
    return fresh;
  };

  const read = () => ({ f: 'read' });
  return {
    next: mix([3, isIdempotent ? requestOrRepeat : request], [1, read]),
    nextRead: read,
    probe: request,
    completed: ({ value }) => {
      if (repeatable !== null && repeatable.value === value) {
        repeatable.isPending = false;
      }
    },
    finalReads: (nodes) => readAt(nodes, read()),
  };
}
