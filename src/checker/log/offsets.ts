// Checks Kafka-like systems, using the shared model of a log in `log.ts`. Each key is a partition:
// a log in which some offsets may have no record. Each process is a consumer, whose *cursor* for a
// key is the offset that it must poll next. A consumer that subscribes keeps no cursors between
// polls, because a rebalance may move them.
//
// A *final* poll is one at the end of the run that has read its partitions to their ends.

import { plural } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import { type Operation, sessionOf } from '../../history/operation.ts';
import { isMarkedFinal } from '../invariants/values.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';
import type { Vocabulary } from '../vocabulary.ts';
import { type Cursor, memberOf, readBy } from './agreement.ts';
import { isIntegerFrom, malformed, type OnCompletion, streamCalls } from './calls.ts';
import { checkCommittedReads } from './committed-reads.ts';
import { none, quote, type Witness } from './log.ts';
import { isKey, type Poll, parseMicroOps, type Send, withResults } from './micro-ops.ts';
import { Partition } from './partition.ts';
import { checkAtomicity, checkSendOrder, type KeyedEntry, Transaction } from './transaction.ts';

export const transactionFunctions: readonly string[] = ['send', 'poll', 'txn'];

export const offsetsVocabulary: Vocabulary = {
  name: 'log',
  // Jepsen's histories also have `crash`, which replaces a client, and `debug-topic-partitions`,
  // which only prints the state of the partitions.
  functions: [...transactionFunctions, 'assign', 'subscribe', 'seek', 'crash', 'debug-topic-partitions'],
  needsInvocations: true,
};

/**
 * Checks logs with offsets, such as Kafka's partitions. "Ordered logs" in docs/concepts/checkers.md
 * has the operations and the guarantees.
 *
 * Reads the history once. Throws a `bad-history` UsageError for a malformed operation.
 */
export function checkOffsets(history: Iterable<Operation>): CheckerResult {
  const topic = new Topic();
  // If the run did not wait long enough for consumers to catch up, `cutShort` is the reason.
  const cutShort = streamCalls(history, offsetsVocabulary, (invocation) => topic.begin(invocation));

  const committed = [...topic.transactions].filter((transaction) => transaction.committedBy() !== undefined);
  for (const transaction of committed) {
    // Even if its outcome was `info`, the transaction committed, so the offsets it returned count.
    transaction.acknowledgeLate();
  }
  for (const transaction of committed) {
    checkSendOrder(transaction);
    checkAtomicity(transaction, cutShort === undefined);
  }
  checkCommittedReads(committed);

  // `late` counts the records that consumers still lacked at the end. `unseen` counts the committed
  // records that nobody polled, but that are not proven to be lost.
  let late = 0;
  let acknowledged = 0;
  let unseen = 0;
  let example: string | undefined;
  for (const [key, { log, readers }] of topic.partitions) {
    late += readers.check(cutShort);
    for (const entry of log.entries.filter((candidate) => candidate.acknowledged !== none)) {
      acknowledged++;
      if (entry.delivery === undefined && !readers.isLost(entry)) {
        unseen++;
        example ??= `${quote(entry.value)} at offset ${entry.position} of key ${quote(key)}`;
      }
    }
  }

  for (const { partition, entry } of committed.flatMap(({ sent }) => sent)) {
    if (entry.position === none) {
      unseen++;
      example ??= `${quote(entry.value)} of key ${quote(partition.key)}, whose transaction committed`;
    }
  }

  const keys = topic.partitions.size;
  topic.findings.acknowledgedWrites = acknowledged;
  return topic.findings.verdict({ acknowledged, unseen, keys, missing: Math.max(late, unseen) }, () => {
    const records = plural(acknowledged, 'acknowledged record');
    if (acknowledged === 0) {
      return ['unknown', 'no record was acknowledged with an offset, so there is nothing to check'];
    }
    if (cutShort !== undefined) {
      return ['unknown', `the final reads are incomplete: ${cutShort}`];
    }
    if (topic.blindFinalPoll !== undefined) {
      return [
        'unknown',
        `a final poll (operation #${topic.blindFinalPoll}) has no cursor, so it does not show where any partition ends; assign and seek first`,
      ];
    }
    if (unseen > 0) {
      return ['unknown', `no consumer reached ${plural(unseen, 'committed record')}, such as ${example}`];
    }
    const polled = `consumers polled all of ${records}, in one order`;
    const scope = `over ${plural(keys, 'key')}`;
    return topic.hasGroupPolls
      ? [true, `${polled}, ${scope}; whether a consumer group skips or repeats records between polls is not checked`]
      : [true, `${polled} and without gaps, ${scope}`];
  });
}

/** The state of one process as a reader. */
interface Consumer {
  readonly process: Operation['process'];
  /**
   * The cursor for each key. `mayGoBack` is set after an aborted transaction, because the consumer
   * may then rewind to its committed offsets, which the history does not show.
   */
  cursors: Map<string, Cursor & { readonly mayGoBack?: boolean }>;
  isSubscribed: boolean;
}

/**
 * Processes the calls, and records in each key's log which records were acknowledged or polled at
 * which offsets.
 */
class Topic {
  readonly findings = new AnomalyCollector();
  readonly partitions = new Map<string, Partition>();
  /**
   * The transactions that send records. To save memory, an operation with a single `send` is
   * removed once its outcome is known.
   */
  readonly transactions = new Set<Transaction>();
  /**
   * The history index of the first final poll by a consumer that had neither a subscription nor a
   * cursor. Such a poll does not show where any log ends.
   */
  blindFinalPoll: number | undefined;
  /** Whether a consumer has polled while it was subscribed. */
  hasGroupPolls = false;
  readonly #consumers = new Map<Operation['process'], Consumer>();

  begin(invocation: Operation): OnCompletion {
    const { f, key } = invocation;
    if (key !== undefined) {
      throw malformed(invocation, 'the key belongs in the value, as in [["send",KEY,VALUE]]');
    }
    if (transactionFunctions.includes(f)) {
      return this.#beginTransaction(invocation);
    }

    const consumer = this.#consumerOf(invocation);
    return ({ type }) => {
      if (f === 'seek' && type === 'ok') {
        seek(consumer, invocation);
      } else if (f === 'assign' && type === 'ok') {
        this.#endCursors(consumer, parseKeys(invocation));
        consumer.isSubscribed = false;
      } else if (f !== 'debug-topic-partitions') {
        this.#endCursors(consumer);
        consumer.isSubscribed = f === 'subscribe' || (consumer.isSubscribed && f !== 'crash');
      }
    };
  }

  #partition(key: string): Partition {
    return this.partitions.getOrInsertComputed(key, () => new Partition(key, this.findings));
  }

  #consumerOf(invocation: Operation): Consumer {
    const process = sessionOf(invocation);
    return this.#consumers.getOrInsertComputed(process, () => ({ process, cursors: new Map(), isSubscribed: false }));
  }

  #endCursors({ process, cursors }: Consumer, keptKeys: readonly string[] = []): void {
    for (const key of cursors.keys()) {
      if (!keptKeys.includes(key)) {
        this.partitions.get(key)?.readers.close(process);
        cursors.delete(key);
      }
    }
  }

  #beginTransaction(invocation: Operation): OnCompletion {
    const microOps = parseMicroOps(invocation);
    const sent = microOps.filter((microOp) => microOp.f === 'send').map((send) => this.#beginSend(invocation, send));
    const transaction = new Transaction(invocation.index, sent);
    if (sent.length > 0) {
      this.transactions.add(transaction);
    }

    return (completion) => {
      const results = withResults(microOps, completion);
      const sends = results.filter((microOp) => microOp.f === 'send');
      const polls = results.filter((microOp) => microOp.f === 'poll');
      transaction.complete(invocation, completion, sends);
      if (polls.length > 0) {
        this.#completePolls(invocation, completion, polls, transaction);
      }
      if (microOps.length === 1 && invocation.f !== 'txn' && completion.type !== 'info') {
        this.transactions.delete(transaction);
      }
    };
  }

  #beginSend(invocation: Operation, { key, value }: Send): KeyedEntry {
    const partition = this.#partition(key);
    const entry = partition.entry(value);
    if (entry.invoked !== none) {
      throw malformed(invocation, `${quote(value)} is sent to key ${quote(key)} twice`);
    }
    entry.invoked = invocation.index;
    return { partition, entry };
  }

  #completePolls(invocation: Operation, completion: Operation, polls: readonly Poll[], transaction: Transaction): void {
    const consumer = this.#consumerOf(invocation);
    const witness = readBy('consumer', invocation, completion);
    this.hasGroupPolls ||= consumer.isSubscribed;
    // If the transaction aborted, the cursors return to where they were before its polls.
    const rewound = completion.type === 'fail' ? new Map(consumer.cursors) : undefined;
    for (const poll of polls) {
      this.#poll(invocation, poll, witness, transaction);
      if (consumer.isSubscribed || poll.batches === undefined) {
        this.#endCursors(consumer);
      }
    }

    // After an unknown outcome, or a poll without a result, the consumer's offsets are unknown.
    if (completion.type === 'info' || polls.some(({ batches }) => batches === undefined)) {
      this.#endCursors(consumer);
    } else if (rewound !== undefined) {
      consumer.cursors = new Map([...rewound].map(([key, cursor]) => [key, { ...cursor, mayGoBack: true }]));
    } else if (isMarkedFinal({ invocation, completion })) {
      if (consumer.cursors.size === 0 && !consumer.isSubscribed) {
        this.blindFinalPoll ??= completion.index;
      }
      for (const [key, { next }] of consumer.cursors) {
        this.#partition(key).finish(invocation, next - 1, witness);
      }
    }
  }

  #poll(invocation: Operation, { batches = [] }: Poll, witness: Witness, transaction: Transaction): void {
    const { process, cursors } = this.#consumerOf(invocation);
    const member = memberOf(invocation);
    for (const [key, records] of batches) {
      const partition = this.#partition(key);
      for (const record of records) {
        const [offset] = record;
        const cursor = cursors.get(key);
        const startsOver = cursor?.mayGoBack === true && offset < cursor.next;
        const entry = partition.deliver(record, startsOver ? undefined : cursor, witness);
        transaction.polled.push({ partition, entry, witness });
        cursors.set(key, { next: offset + 1, since: witness.index });
        partition.readers.advance(process, partition.readers.member(member), offset);
      }
    }
  }
}

function seek({ cursors, isSubscribed }: Consumer, invocation: Operation): void {
  const { value, index } = invocation;
  if (!isRecord(value) || !Object.values(value).every((offset) => isIntegerFrom(0, offset))) {
    throw malformed(invocation, 'the value must be {KEY: OFFSET}, with offsets starting at 0');
  }
  if (!isSubscribed) {
    for (const [key, offset] of Object.entries(value)) {
      cursors.set(key, { next: Number(offset), since: index });
    }
  }
}

function parseKeys(invocation: Operation): string[] {
  // Accept nil as an empty list, because Clojure returns nil for the keys of an empty map.
  const keys = invocation.value ?? [];
  if (!Array.isArray(keys) || !keys.every(isKey)) {
    throw malformed(invocation, 'the value must be a list of keys');
  }
  return keys.map(String);
}
