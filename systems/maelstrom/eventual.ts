import { defineWorkload, mix, readAt, type Workload, type WorkloadContext } from 'raft-chaos';
import { checkCounter, checkSetFull } from 'raft-chaos/checker';

/** A client of the one set or counter that a cluster has. */
interface Client {
  add(value: number): Promise<unknown>;
  read(): Promise<unknown>;
}

interface DataType extends Pick<Workload, 'name' | 'checkers'> {
  readonly client: string;
  /** The value of a read that returns null, which is how Go encodes an empty list. */
  readonly empty: unknown;
  /** Returns the value of the addition with this one-based number. */
  readonly nextValue: (number: number, context: WorkloadContext) => number;
}

/** An eventually consistent set of unique integers. */
export function setWorkload(name: string, client: string) {
  return eventualWorkload({
    name,
    client,
    empty: [],
    nextValue: (number) => number,
    checkers: { 'set-full': (history) => checkSetFull(history, { eventual: true }) },
  });
}

/** An eventually consistent counter. Each addition is an integer from `min` to 4. */
export function counterWorkload(name: string, min: number) {
  return eventualWorkload({
    name,
    client: 'maelstrom-counter',
    empty: 0,
    nextValue: (_, { random }) => random.integer(min, 4),
    checkers: { counter: (history) => checkCounter(history, { eventual: true }) },
  });
}

function eventualWorkload({ empty, nextValue, ...fields }: DataType) {
  return defineWorkload<Client>({
    ...fields,
    summary: 'adds and reads; checks that all nodes converge, and that no addition is lost',
    start: (context) => {
      let count = 0;
      const add = () => ({ f: 'add', value: nextValue(++count, context) });
      const read = () => ({ f: 'read' });
      return { next: mix([1, add], [1, read]), probe: add, finalReads: (nodes) => readAt(nodes, read()) };
    },
    traits: { read: { access: 'read' } },
    operations: {
      add: async (client, value: number) => void (await client.add(value)),
      read: async (client) => {
        const value = await client.read();
        if (value === undefined) {
          throw new Error('read_ok lacks the field with the result');
        }
        return value ?? empty;
      },
    },
    guarantees: ['eventual'],
    converges: true,
  });
}
