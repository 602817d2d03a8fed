// Requests to one broker or controller. They use the protocol layer of @platformatic/kafka, because its
// producers and consumers choose their brokers, and retry. Every topic has one partition.

import { setTimeout as sleep } from 'node:timers/promises';
import * as kafka from '@platformatic/kafka';
import * as apis from '@platformatic/kafka/apis';
import { Refused, type TestedNode } from 'raft-chaos';
import { visibleRecords } from './records.ts';

const timeoutMs = 9000;
const maxFetchBytes = 64 * 1024;

/** A replica that lags behind responds with one of these errors. */
const notReplicatedYet = ['OFFSET_NOT_AVAILABLE', 'OFFSET_OUT_OF_RANGE', 'UNKNOWN_TOPIC_OR_PARTITION'];

/** After these errors, a request has had no effect and will soon succeed. */
const notReadyYet = ['CONCURRENT_TRANSACTIONS', 'COORDINATOR_LOAD_IN_PROGRESS'];

/** This version selects the transaction protocol that transactions.ts describes. */
const produceV12 = withVersion(apis.produceV9, 12);

export interface Producer {
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

export interface Transaction extends Producer {
  readonly transactionalId: string;
  /** The next sequence number of each `TOPIC:PARTITION`. */
  readonly sequences: kafka.NumericMap;
}

export type Isolation = 'READ_COMMITTED' | 'READ_UNCOMMITTED';

export class Broker {
  readonly #connection = new kafka.Connection('raft-chaos');

  static async connect({ host, port }: Pick<TestedNode, 'host' | 'port'>): Promise<Broker> {
    const broker = new Broker();
    // An error also rejects the pending requests.
    broker.#connection.on('error', () => {});
    try {
      await broker.#connection.connect(host, port);
    } catch (error) {
      throw (error as Error).cause ?? error;
    }
    return broker;
  }

  /** Calls `use` with a connection that lasts until it has finished or timed out. */
  static async with<Result>(node: TestedNode, use: (broker: Broker) => Promise<Result>): Promise<Result> {
    const broker = await Broker.connect(node);
    const timer = setTimeout(() => broker.close(), timeoutMs);
    return use(broker).finally(() => {
      clearTimeout(timer);
      broker.close();
    });
  }

  close(): void {
    this.#connection.socket.destroy();
  }

  get isOpen(): boolean {
    return !this.#connection.socket.destroyed;
  }

  /** Sends a request, and repeats it while the broker is not ready for it. */
  async call<Args extends unknown[], Response>(
    api: kafka.API<Args, Response>,
    ...args: NoInfer<Args>
  ): Promise<Response> {
    for (;;) {
      try {
        return await responseOf(api.async(this.#connection, ...args));
      } catch (error) {
        if (!hasCode(error, notReadyYet)) {
          throw error;
        }
        await sleep(20);
      }
    }
  }

  /** The first call for each type creates the coordinator's topic, and rejects. */
  async coordinatorId(type: 'GROUP' | 'TRANSACTION', key: string): Promise<number> {
    const { coordinators } = await this.call(apis.findCoordinatorV4.api, kafka.FindCoordinatorKeyTypes[type], [key]);
    return coordinators[0]!.nodeId;
  }

  /** Omits the topics for which an open transaction has an offset. */
  async committedOffsets(groupId: string, names: readonly string[]): Promise<Map<string, number>> {
    const group = { groupId, memberEpoch: -1, topics: names.map((name) => ({ name, partitionIndexes: [0] })) };
    const request = apis.offsetFetchV8.api.async(this.#connection, [group], true);
    const { groups } = await responseOf(request, ['UNSTABLE_OFFSET_COMMIT']);
    const stable = groups[0]!.topics.filter(({ partitions }) => partitions[0]!.errorCode === 0);
    return new Map(stable.map(({ name, partitions }) => [name, Math.max(0, Number(partitions[0]!.committedOffset))]));
  }

  /** The partition of each topic, as this broker knows it. Without a leader, its id is -1. */
  async partitions() {
    const request = apis.metadataV12.api.async(this.#connection, null);
    const { topics } = await responseOf(request, ['LEADER_NOT_AVAILABLE']);
    return new Map(
      topics.map(({ name, topicId, isInternal, partitions }) => [name!, { ...partitions[0]!, topicId, isInternal }]),
    );
  }

  /** Asks a controller. Only the leader of the metadata log describes it, and others return null. */
  async quorum(): Promise<{ readonly leaderEpoch: number } | null> {
    const log = { topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] };
    const request = apis.describeQuorumV0.api.async(this.#connection, [log]);
    const partition = (await responseOf(request, ['NOT_LEADER_OR_FOLLOWER'])).topics[0]!.partitions[0]!;
    return partition.errorCode === 0 ? partition : null;
  }

  async createTopic(name: string, brokerIds: number[]): Promise<void> {
    const assignments = [{ partitionIndex: 0, brokerIds }];
    const topic = { name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    const request = apis.createTopicsV7.api.async(this.#connection, [topic], timeoutMs, false);
    await responseOf(request, ['TOPIC_ALREADY_EXISTS']);
  }

  /** Resolves to the record's offset. */
  async produce(topic: string, value: number, acks: number, transaction: Transaction | undefined): Promise<number> {
    const record = { topic, value: Buffer.from(String(value)) };
    const api = transaction === undefined ? apis.produceV9.api : produceV12;
    const response = await this.call(api, acks, timeoutMs, [record], transaction);
    transaction?.sequences.postIncrement(`${topic}:0`, 1, 0);
    return Number((response as apis.produceV9.ProduceResponse).responses[0]!.partitionResponses[0]!.baseOffset);
  }

  /** Resolves to the replicated records of this broker's own replicas, from these offsets on. */
  async fetch(offsets: readonly (readonly [topic: string, offset: number])[], isolation: Isolation) {
    const common = { partition: 0, currentLeaderEpoch: -1, lastFetchedEpoch: -1, partitionMaxBytes: maxFetchBytes };
    const topics = offsets.map(([topicId, offset]) => ({
      topicId,
      partitions: [{ ...common, fetchOffset: BigInt(offset) }],
    }));
    const level = kafka.FetchIsolationLevels[isolation];
    // The request does not wait for records, and has neither a session nor a rack.
    const request = apis.fetchV12.api.async(this.#connection, 0, 0, maxFetchBytes, level, 0, -1, topics, [], '');
    const { responses } = await responseOf(request, notReplicatedYet);
    return responses.map(({ topicId, partitions }) => ({ topic: topicId, ...visibleRecords(partitions[0]!) }));
  }

  /** Sets the replicas of these topics, and makes the first of each its leader. */
  async reassign(replicasByTopic: readonly (readonly [topic: string, replicas: number[]])[]): Promise<void> {
    const topics = replicasByTopic.map(([name, replicas]) => ({ name, partitions: [{ partitionIndex: 0, replicas }] }));
    await responseOf(apis.alterPartitionReassignmentsV0.api.async(this.#connection, timeoutMs, true, topics));

    const errorCode = (await electPreferredLeaders.async(this.#connection)).find((code) => code !== 0);
    if (errorCode !== undefined) {
      throw new kafka.ProtocolError(errorCode);
    }
  }

  /** Moves each of this broker's replicas to its next log directory. */
  async moveReplicas(): Promise<void> {
    const all = [...(await this.partitions()).keys()].map((name) => ({ name, partitions: [0] }));
    const describe = () => responseOf(apis.describeLogDirsV4.api.async(this.#connection, all));
    const { results } = await describe();
    const moves = results.map(({ topics }, index) => ({
      path: results[(index + 1) % results.length]!.logDir,
      topics: topics.filter((topic) => !isArriving(topic)).map(({ name }) => ({ name, partitions: [0] })),
    }));
    await responseOf(apis.alterReplicaLogDirsV2.api.async(this.#connection, moves));

    while ((await describe()).results.some(({ topics }) => topics.some(isArriving))) {
      await sleep(100);
    }
  }
}

function isArriving({ partitions }: { readonly partitions: readonly { readonly isFutureKey: boolean }[] }): boolean {
  return partitions.some(({ isFutureKey }) => isFutureKey);
}

export function hasCode(error: unknown, codes: readonly string[]): boolean {
  return codes.includes((error as { code: string }).code);
}

/** Returns a later version of one of the library's requests, which must have the same format. */
export function withVersion<Args extends unknown[], Response>(
  known: {
    api: kafka.API<Args, Response>;
    createRequest: kafka.RequestCreator;
    parseResponse: kafka.ResponseParser<NoInfer<Response>>;
  },
  version: number,
) {
  return kafka.createAPI<Args, Response>(known.api.key, version, known.createRequest, known.parseResponse);
}

/** Awaits a response. Rejects with the first of its errors that is not `harmless`. */
async function responseOf<Response>(request: Promise<Response>, harmless: readonly string[] = []): Promise<Response> {
  try {
    return await request;
  } catch (thrown) {
    if (!(thrown instanceof kafka.ResponseError)) {
      throw thrown;
    }
    const error = thrown.errors.find(({ apiId }) => !harmless.includes(apiId));
    if (error === undefined) {
      return thrown['response'];
    }
    // NOT_LEADER_OR_FOLLOWER is no refusal: a leader that is deposed after the append sends it too.
    const { message, apiId: code } = error;
    throw code === 'NOT_ENOUGH_REPLICAS' ? new Refused(message, code) : Object.assign(new Error(message), { code });
  }
}

/** The library lacks ElectLeaders. This one covers all partitions, and resolves to error codes. */
const electPreferredLeaders = kafka.createAPI<[], number[]>(
  43,
  2,
  () => kafka.Writer.create().appendInt8(0).appendUnsignedVarInt(0).appendInt32(timeoutMs).appendTaggedFields(),
  (_correlationId, _key, _version, reader) => {
    const readPartition = () => ({
      id: reader.readInt32(),
      code: reader.readInt16(),
      message: reader.readNullableString(),
    });
    const readTopic = () => ({ name: reader.readString(), partitions: reader.readArray(readPartition) });
    const response = { throttleMs: reader.readInt32(), code: reader.readInt16(), topics: reader.readArray(readTopic) };
    return [response, ...response.topics.flatMap(({ partitions }) => partitions)].map(({ code }) => code);
  },
);
