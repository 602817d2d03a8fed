import type { PolledRecords } from 'raft-chaos';
import type { Broker } from './broker.ts';

/** A consumer that fetches from its home broker's replicas, and any other topic from its leader. */
export function createConsumer(homeId: number, brokerOf: (id: number) => Promise<Broker>) {
  let cursors = new Map<string, number>();
  return {
    assign: async (topics: readonly string[]) => {
      cursors = new Map(topics.map((topic) => [topic, cursors.get(topic) ?? 0]));
    },
    seek: async (offsets: Readonly<Record<string, number>>) => {
      cursors = new Map([...cursors, ...Object.entries(offsets)]);
    },
    poll: async () => {
      const partitions = await (await brokerOf(homeId)).partitions();
      const sourceOf = (topic: string): number => {
        const { leaderId = -1, replicaNodes = [] } = partitions.get(topic) ?? {};
        return leaderId === -1 || replicaNodes.includes(homeId) ? homeId : leaderId;
      };

      const polled: PolledRecords = {};
      for (const id of new Set([...cursors.keys()].map(sourceOf))) {
        const broker = await brokerOf(id);
        Object.assign(polled, await broker.fetch([...cursors].filter(([topic]) => sourceOf(topic) === id)));
      }

      for (const [topic, records] of Object.entries(polled)) {
        for (const [offset] of records) {
          cursors.set(topic, offset + 1);
        }
      }
      return polled;
    },
  };
}
