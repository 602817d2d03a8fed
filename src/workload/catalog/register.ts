import { checkSessions } from '../../checker/invariants/sessions.ts';
import { checkRegister } from '../../checker/linearizability/register.ts';
import { Refused } from '../../system/tested-node.ts';
import type { RegisterClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { mix } from '../generators.ts';
import { type KeyRun, keyOptions, perKey } from '../per-key.ts';
import { prefixClosed } from '../prefix-closed.ts';
import { expectResult, resultTypes } from '../results.ts';
import { expectSuccess, isVersioned, VersionedResult, withoutVersions } from '../versioned-results.ts';
import type { OperationGenerator, Workload } from '../workload.ts';

/**
 * Performs reads, writes and compare-and-set operations on a few registers. Each register is
 * eventually replaced with a new one. A client may also return the *version* that the system gave a
 * value, such as an etcd revision, which is then checked too. The guarantee `global-versions` says
 * that all keys share one sequence of versions.
 */
export const register: Workload<RegisterClient> = {
  name: 'register',
  summary: 'reads, writes and compare-and-sets keys of a replicated map; checks that each key is linearizable',
  // Each key gets 200 operations. That is few enough to keep the linearizability check fast, even
  // with unknown outcomes. It is also enough for a key to stay in use from before a fault until
  // after it.
  options: { keys: 5, operations: 200 },
  start: (context) => {
    const hasCas = () => !context.clientLacks?.('cas');
    return perKey(context, keyOptions(context), () => registerWorkload(hasCas));
  },
  operations: {
    read: async (client, _value, { key }) => {
      const result = await client.read(key);
      const value = expectResult('read', isVersioned(result) ? result.value : result, resultTypes.numberOrNull);
      // A key that does not exist has no version.
      return isVersioned(result) && value !== null ? new VersionedResult('read', result, value) : value;
    },
    write: async (client, value: number, { key }) => {
      const result = await client.write(key, value);
      return isVersioned(result) ? new VersionedResult('write', result) : undefined;
    },
    cas: async (client, [from, to]: readonly [number, number], { key }) => {
      const result = await client.cas!(key, from, to);
      return expectSuccess('cas', result, () => new Refused(`${key} was not ${from}`, 'cas-mismatch'));
    },
  },
  // `declines` lists the error codes that are normal results, not signs of an outage.
  traits: { read: { access: 'read' }, cas: { declines: ['cas-mismatch'] } },
  guarantees: ['linearizable'],
  optionalGuarantees: ['global-versions'],
  checkers: {
    linearizability: prefixClosed((history, { budget, optionalGuarantees }) =>
      checkRegister(history, { budget, globalVersions: optionalGuarantees?.includes('global-versions') }),
    ),
  },
};

/**
 * Tests systems that need not be linearizable. Even so, a client must never see a value older than
 * one it has already read or written.
 */
export const sessionGuarantees: Workload<RegisterClient> = {
  name: 'session-guarantees',
  summary: 'reads and writes registers; checks read-your-writes and monotonic reads',
  client: 'register',
  options: { keys: 3, operations: 200 },
  start: (context) => perKey(context, keyOptions(context), () => registerWorkload(null)),
  operations: register.operations,
  traits: { ...register.traits },
  // Ignore the versions, because without linearizability they need not increase in real-time order.
  checkers: { sessions: (history) => checkSessions(withoutVersions(history)) },
};

/**
 * The workload for a single register. Each value is written only once, so that every read can be
 * traced to a unique write. `hasCas` says whether the clients offer compare-and-set. If it is
 * null, the workload only reads and writes.
 */
function registerWorkload(hasCas: (() => boolean) | null): KeyRun {
  let last = 0;
  const read = () => ({ f: 'read' });
  const write = () => ({ f: 'write', value: ++last });
  const compareAndSet: OperationGenerator = ({ random }) => {
    if (!hasCas?.()) {
      return 'done';
    }
    // Pick the expected value from the last three values written, so that about half of the
    // compare-and-set operations fail. A failure is informative too: it shows that the register did
    // not hold that value.
    const from = Math.max(1, last - random.integer(0, 2));
    return { f: 'cas', value: [from, ++last] };
  };

  return {
    next: hasCas === null ? mix([1, read], [1, write]) : mix([5, read], [3, write], [2, compareAndSet]),
    nextRead: read,
    // The operation with which the harness tests whether the system has recovered.
    probe: write,
    finalReads: (nodes) => readAt(nodes, read()),
  };
}
