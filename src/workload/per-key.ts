import { present } from '../base/assert.ts';
import type { Invocation } from '../system/tested-node.ts';
import { Keys } from './keys.ts';
import type { IdleClient, OperationGenerator, WorkloadContext, WorkloadRun } from './workload.ts';

export interface KeyOptions {
  /** The number of keys in use at any one time. */
  readonly activeKeys: number;
  /**
   * The number of operations after which a key is replaced with a new one. A key is also replaced
   * when its generator ends.
   */
  readonly operationsPerKey: number;
  /**
   * Whether the final reads of replaced keys go to all nodes instead of two. Checking convergence
   * requires this.
   */
  readonly readsAllNodes?: boolean;
  /** Set if a key stands for several of the system's keys, so that it does not select a shard. */
  readonly isComposite?: boolean;
}

/** The workload for a single object, such as one register. */
export type KeyRun = Omit<WorkloadRun, 'settle' | 'keyProbes'>;

/**
 * Runs a single-object workload on a rotating set of independent keys. `start` creates the workload
 * for each key.
 */
export function perKey(
  context: WorkloadContext,
  { activeKeys, operationsPerKey, readsAllNodes = false, isComposite = false }: KeyOptions,
  start: (key: string) => KeyRun,
): WorkloadRun {
  const runs = new Map<string, KeyRun>();
  const finishedKeys = new Set<string>();
  // The keys that were active during the last final reads, and that `probe` must retire.
  let finalKeys: readonly string[] = [];
  // The callback says when to *retire* a key, which means to replace it with a new one. A key whose
  // operations fail is kept, or a new key would hide that it stays broken.
  const keys = new Keys(
    isComposite ? { ...context, aimedShard: undefined } : context,
    activeKeys,
    ({ name, useCount }) => (useCount >= operationsPerKey && !context.isKeyFailing?.(name)) || finishedKeys.has(name),
  );
  const runFor = (key: string): KeyRun => runs.getOrInsertComputed(key, () => start(key));

  const generate = (client: IdleClient, method: 'next' | 'nextRead'): ReturnType<OperationGenerator> => {
    const { name } = keys.pick();
    // If one key has no operation for the client, another key may have one.
    for (const key of [name, ...keys.activeNames.filter((other) => other !== name)]) {
      const next = runFor(key)[method]?.(client) ?? 'pending';
      if (typeof next === 'object') {
        return withKey(next, key);
      }
      if (next === 'done') {
        finishedKeys.add(key);
      }
    }
    return 'pending';
  };

  const run: WorkloadRun = {
    next: (client) => generate(client, 'next'),
    // Returns the operation, usually a write, with which the harness tests whether a node has
    // recovered. It is also called after the final restart, before the final reads are repeated.
    probe: (node) => {
      // Retire the keys that the final reads have covered. Otherwise a write after the final
      // restart could overwrite the evidence of a lost write.
      for (const key of finalKeys) {
        finishedKeys.add(key);
      }
      const { name } = keys.pick();
      return withKey(runFor(name).probe(node), name);
    },
    keyProbes: isComposite
      ? undefined
      : {
          safeKeys: () => keys.unusedNames(),
          probe: (key, node) => withKey(runFor(keys.get(key).name).probe(node), key),
        },
    completed: (invocation, completion, client) =>
      runFor(String(invocation.key)).completed?.(invocation, completion, client),
    // Reads each active key on all nodes, and each retired key on two nodes. Two reads are needed
    // because the first may reveal a value that no earlier read returned. The second read then
    // checks that the value persists.
    finalReads: (nodes) => {
      const inUse = keys.activeNames;
      finalKeys = readsAllNodes ? [] : inUse;

      return keys.names.flatMap((key, index) => {
        const pair = [index, index + 1].map((position) => present(nodes[position % nodes.length], 'a node'));
        const readNodes = readsAllNodes || inUse.includes(key) ? nodes : pair;
        const reads = runFor(key).finalReads?.(readNodes) ?? [];
        return reads.map(({ node, invocation }) => ({ node, invocation: withKey(invocation, key) }));
      });
    },
  };

  // The workload has read-only clients if its per-key workloads define `nextRead`. They are all
  // created by the same function, so checking the current keys is enough.
  const hasReads = keys.activeNames.some((key) => runFor(key).nextRead !== undefined);
  return hasReads ? { ...run, nextRead: (client) => generate(client, 'nextRead') } : run;
}

/**
 * Reads the options `keys` and `operations`, which the built-in workloads on independent keys have.
 */
export function keyOptions({ options: { keys, operations } }: WorkloadContext): KeyOptions {
  return {
    activeKeys: present(keys, 'the option keys'),
    operationsPerKey: present(operations, 'the option operations'),
  };
}

function withKey({ f, value }: Invocation, key: string): Invocation {
  return value === undefined ? { f, key } : { f, key, value };
}
