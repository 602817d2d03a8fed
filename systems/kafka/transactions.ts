// Transactions use version 2 of Kafka's protocol (KIP-890), like the Java client since Kafka 4.0.
// Brokers add partitions by themselves, and each transaction has a new producer epoch, so that a
// delayed request cannot join or end the next one.

import { randomUUID } from 'node:crypto';
import * as kafka from '@platformatic/kafka';
import * as apis from '@platformatic/kafka/apis';
import type { Producer, Transaction } from './broker.ts';
import type { Connections } from './connections.ts';

/** The transaction of a closed client holds up `read_committed` consumers for this long. */
const transactionTimeoutMs = 3000;

/** The transactions of one client, which has its own transactional id. */
export class Transactions {
  current: Transaction | undefined;
  readonly #connections: Connections;
  readonly #id = randomUUID();
  #producer: Producer | undefined;

  constructor(connections: Connections) {
    this.#connections = connections;
  }

  async begin(): Promise<void> {
    if (this.#producer === undefined) {
      const coordinator = await this.#connections.coordinator('TRANSACTION', this.#id);
      this.#producer = await coordinator.call(apis.initProducerIdV5.api, this.#id, transactionTimeoutMs, -1n, -1);
    }
    this.current = { ...this.#producer, transactionalId: this.#id, sequences: new kafka.NumericMap() };
  }

  async end(outcome: 'commit' | 'abort'): Promise<void> {
    if (this.current !== undefined) {
      const { producerId, producerEpoch } = this.current;
      const coordinator = await this.#connections.coordinator('TRANSACTION', this.#id);
      this.#producer = await coordinator.call(endTxnV5, this.#id, producerId, producerEpoch, outcome === 'commit');
      this.current = undefined;
    }
  }
}

/** The library lacks this version, which adds the next epoch to the response. */
const endTxnV5 = kafka.createAPI<apis.endTxnV4.EndTxnRequest, Producer>(
  26,
  5,
  apis.endTxnV4.createRequest,
  parseEndTxn,
);

/** The parser of version 4 is of no use: it takes the first byte of the id for tagged fields. */
export function parseEndTxn(_correlationId: number, key: number, version: number, reader: kafka.Reader): Producer {
  const response = { throttleTimeMs: reader.readInt32(), errorCode: reader.readInt16() };
  if (response.errorCode !== 0) {
    throw new kafka.ResponseError(key, version, { '/': [response.errorCode, null] }, response);
  }
  return { producerId: reader.readInt64(), producerEpoch: reader.readInt16() };
}
