import { present } from '../base/assert.ts';
import { getOrCreate } from '../base/multimap.ts';
import type { Invocation } from '../system/tested-node.ts';
import { Keys } from './keys.ts';
import type { IdleClient, OperationGenerator, WorkloadContext, WorkloadRun } from './workload.ts';

export interface KeyOptions {
  /** The number of keys in use at any one time. */
  readonly atATime: number;
  /** The number of operations after which a key is replaced with a new one. A key is also replaced when its generator ends. */
  readonly operations: number;
  /** Whether the final reads of retired keys go to all nodes too, as a check of convergence needs. */
  readonly readsAllNodes?: boolean;
}

/** The workload for a single object, such as one register. */
export type ObjectRun = Omit<WorkloadRun, 'settle'>;

/** Runs a single-object workload on a rotating set of independent keys. `start` creates the workload for each key. */
export function perKey(
  context: WorkloadContext,
  { atATime, operations, readsAllNodes = false }: KeyOptions,
  start: (key: string) => ObjectRun,
): WorkloadRun {
  const objects = new Map<string, ObjectRun>();
  const over = new Set<string>();
  const keys = new Keys(context, atATime, ({ name, drawn }) => drawn >= operations || over.has(name));
  const objectOf = (key: string): ObjectRun => getOrCreate(objects, key, () => start(key));
  const draw = (client: IdleClient, from: 'next' | 'nextRead'): ReturnType<OperationGenerator> => {
    const { name } = keys.draw();
    // If one key has no operation for the client, another key may have one.
    for (const key of [name, ...keys.namesInUse.filter((other) => other !== name)]) {
      const drawn = objectOf(key)[from]?.(client) ?? 'later';
      if (typeof drawn === 'object') return withKey(drawn, key);
      if (drawn === 'over') over.add(key);
    }
    return 'later';
  };
  // The workload has read-only clients if its per-key workloads define `nextRead`. They are all created by the same function, so checking the current
  // keys is enough.
  const hasReads = keys.namesInUse.some((key) => objectOf(key).nextRead !== undefined);
  return {
    next: (client) => draw(client, 'next'),
    ...(hasReads ? { nextRead: (client) => draw(client, 'nextRead') } : {}),
    probe: (node) => {
      const { name } = keys.draw();
      return withKey(objectOf(name).probe(node), name);
    },
    completed: (invocation, completion, client) =>
      objectOf(String(invocation.key)).completed?.(invocation, completion, client),
    // Reads each active key on all nodes, and each retired key on two nodes. Two reads are needed because the first may reveal a value that no
    // earlier read returned. The second read then checks that the value persists.
    finalReads: (nodes) => {
      const inUse = keys.namesInUse;
      return keys.names.flatMap((key, place) => {
        const two = [place, place + 1].map((at) => present(nodes[at % nodes.length], 'a node'));
        const asked = readsAllNodes || inUse.includes(key) ? nodes : two;
        const reads = objectOf(key).finalReads?.(asked) ?? [];
        return reads.map(({ node, invocation }) => ({ node, invocation: withKey(invocation, key) }));
      });
    },
  };
}

/** Reads the options `keys` and `operations`, which the built-in workloads on independent keys have. */
export function keyOptionsOf({ options: { keys, operations } }: WorkloadContext): KeyOptions {
  return { atATime: present(keys, 'the option keys'), operations: present(operations, 'the option operations') };
}

function withKey({ f, value }: Invocation, key: string): Invocation {
  return value === undefined ? { f, key } : { f, key, value };
}
