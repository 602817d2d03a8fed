import type { PolledRecords } from 'raft-chaos';
import type { Isolation, Transaction } from './broker.ts';
import type { Connections } from './connections.ts';
import { GroupMember } from './group-member.ts';

/** A consumer that fetches from its home broker's replicas, and any other topic from its leader. */
export class Consumer {
  /** A change replaces the map, so that an abort can put an earlier one back. */
  cursors: ReadonlyMap<string, number> = new Map();
  readonly #connections: Connections;
  readonly #isolation: Isolation;
  #member: GroupMember | undefined;

  constructor(connections: Connections, isolation: Isolation) {
    this.#connections = connections;
    this.#isolation = isolation;
  }

  async assign(topics: readonly string[]): Promise<void> {
    await this.#member?.leave();
    this.#member = undefined;
    this.cursors = new Map(topics.map((topic) => [topic, this.cursors.get(topic) ?? 0]));
  }

  async subscribe(topics: readonly string[]): Promise<void> {
    await this.assign([]);
    this.#member = new GroupMember(this.#connections, topics);
  }

  seek(offsets: Iterable<readonly [string, number]>): void {
    this.cursors = new Map([...this.cursors, ...offsets]);
  }

  /** A member of the group starts at the committed offsets, and commits those that it reaches. */
  async poll(transaction: Transaction | undefined): Promise<PolledRecords> {
    this.cursors = (await this.#member?.sync()) ?? this.cursors;
    const fetched = await this.#fetch();
    const reached = new Map(fetched.flatMap(({ topic, next }) => (next === undefined ? [] : [[topic, next]])));
    if (reached.size > 0) {
      await this.#member?.commit(reached, transaction);
    }
    this.seek(reached);
    return Object.fromEntries(fetched.map(({ topic, records }) => [topic, records]));
  }

  async #fetch() {
    const { homeId } = this.#connections;
    const partitions = await (await this.#connections.broker()).partitions();
    const sourceOf = (topic: string): number => {
      const { leaderId = -1, replicaNodes = [] } = partitions.get(topic) ?? {};
      return leaderId === -1 || replicaNodes.includes(homeId) ? homeId : leaderId;
    };

    const fetched = [];
    for (const id of new Set([...this.cursors.keys()].map(sourceOf))) {
      const broker = await this.#connections.broker(id);
      const offsets = [...this.cursors].filter(([topic]) => sourceOf(topic) === id);
      fetched.push(...(await broker.fetch(offsets, this.#isolation)));
    }
    return fetched;
  }
}
