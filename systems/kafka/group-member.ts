import { randomUUID } from 'node:crypto';
import * as apis from '@platformatic/kafka/apis';
import { Refused } from 'raft-chaos';
import { hasCode, type Transaction, withVersion } from './broker.ts';
import type { Connections } from './connections.ts';

const groupId = 'raft-chaos';
const rebalanceTimeoutMs = 3000;
const joinEpoch = 0;
const leaveEpoch = -1;

/** These errors mean that the group has gone on without this member. */
const fenced = ['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'STALE_MEMBER_EPOCH', 'ILLEGAL_GENERATION'];

const txnOffsetCommitV5 = withVersion(apis.txnOffsetCommitV4, 5);

/** A member of the one consumer group, whose coordinator assigns the topics (KIP-848). */
export class GroupMember {
  readonly #connections: Connections;
  readonly #topics: string[];
  readonly #id = randomUUID();
  #epoch = joinEpoch;
  #owned: apis.consumerGroupHeartbeatV0.ConsumerGroupHeartbeatRequestTopicPartition[] = [];

  constructor(connections: Connections, topics: readonly string[]) {
    this.#connections = connections;
    this.#topics = [...topics];
  }

  /**
   * Joins the group or stays in it. Resolves to the committed offsets of this member's topics,
   * except for those that an open transaction is about to change.
   */
  async sync(): Promise<Map<string, number>> {
    await this.#heartbeat(this.#epoch);
    const topics = [...(await (await this.#connections.broker()).partitions())]
      .filter(([, { topicId }]) => this.#owned.some((owned) => owned.topicId === topicId))
      .map(([name]) => name);
    return topics.length === 0 ? new Map() : (await this.#coordinator()).committedOffsets(groupId, topics);
  }

  async commit(offsets: ReadonlyMap<string, number>, transaction: Transaction | undefined): Promise<void> {
    const topics = [...offsets].map(([name, offset]) => ({
      name,
      partitions: [{ partitionIndex: 0, committedOffset: BigInt(offset), committedLeaderEpoch: -1 }],
    }));
    const commit = [this.#epoch, this.#id, null, topics] as const;
    const coordinator = await this.#coordinator();
    try {
      if (transaction === undefined) {
        await coordinator.call(apis.offsetCommitV9.api, groupId, ...commit);
      } else {
        const { transactionalId, producerId, producerEpoch } = transaction;
        await coordinator.call(txnOffsetCommitV5, transactionalId, groupId, producerId, producerEpoch, ...commit);
      }
    } catch (error) {
      throw hasCode(error, fenced) ? new Refused('the group has rebalanced', 'conflict') : error;
    }
  }

  leave(): Promise<void> {
    return this.#heartbeat(leaveEpoch);
  }

  async #heartbeat(epoch: number): Promise<void> {
    const coordinator = await this.#coordinator();
    // The member has no instance id, no rack and no preferred assignor.
    const request = [
      groupId,
      this.#id,
      epoch,
      null,
      null,
      rebalanceTimeoutMs,
      this.#topics,
      null,
      null,
      this.#owned,
    ] as const;
    try {
      const { memberEpoch, assignment } = await coordinator.call(apis.consumerGroupHeartbeatV0.api, ...request);
      this.#epoch = memberEpoch;
      this.#owned = assignment?.topicPartitions ?? this.#owned;
    } catch (error) {
      if (!hasCode(error, [...fenced, 'GROUP_ID_NOT_FOUND'])) {
        throw error;
      }
      this.#epoch = joinEpoch;
      this.#owned = [];
    }
  }

  #coordinator() {
    return this.#connections.coordinator('GROUP', groupId);
  }
}
