// The variant of the log checker for Kafka and its like. Each key is a log whose offsets may have
// holes, and a reader is a consumer with a cursor for each key.

import { formatCount, plural } from '../../base/format.ts';
import { getOrCreate } from '../../base/multimap.ts';
import { stringify } from '../../base/stringify.ts';
import { isNumber, isRecord, recordOf } from '../../base/value-checks.ts';
import { type Operation, RejectedOperationError, sessionOf } from '../../history/operation.ts';
import { isMarkedFinal } from '../invariants/values.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';
import type { Vocabulary } from '../vocabulary.ts';
import { type Cursor, memberOf, Readers, readBy } from './agreement.ts';
import { isIntegerFrom, malformed, type OnCompletion, streamCalls } from './calls.ts';
import { type Entry, everyEntry, Log, none, quote, responseTo, type Witness } from './log.ts';
import { reportMismatchedAck } from './order.ts';

export const offsetsVocabulary: Vocabulary = {
  name: 'log',
  // With the last two, Jepsen replaces a client and prints the state of partitions.
  functions: ['send', 'poll', 'assign', 'seek', 'crash', 'debug-topic-partitions'],
  needsInvocations: true,
};

/**
 * Checks logs with offsets, such as Kafka's partitions. "Ordered logs" in docs/concepts/checkers.md
 * has the operations and the guarantees.
 *
 * Reads the history once. Throws a `bad-history` UsageError for a malformed operation, a
 * transaction or a consumer group.
 */
export function checkOffsets(history: Iterable<Operation>): CheckerResult {
  const topic = new Topic();
  // The extra operations are admitted only to be refused with their reason.
  const vocabulary = { ...offsetsVocabulary, functions: [...offsetsVocabulary.functions, 'txn', 'subscribe'] };
  const cutShort = streamCalls(history, vocabulary, (invocation) => topic.begin(invocation));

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

  const keys = topic.partitions.size;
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
        `a final poll (operation #${topic.blindFinalPoll}) has no cursor, so it shows no end of a log; seek first`,
      ];
    }
    if (unseen > 0) {
      return ['unknown', `no consumer reached ${formatCount(unseen)} of ${records}, such as ${example}`];
    }
    return [true, `consumers polled all of ${records}, in one order and without gaps, over ${plural(keys, 'key')}`];
  });
}

/** The log of one key. */
class Partition {
  readonly log: Log;
  readonly readers: Readers;
  readonly #byValue = new Map<string, Entry>();

  constructor(key: string, findings: AnomalyCollector) {
    this.log = new Log({ entry: 'record', position: 'offset', hasHoles: true }, key, findings);
    this.readers = new Readers(this.log);
  }

  entry(value: unknown): Entry {
    return getOrCreate(this.#byValue, stringify(value), () => this.log.add(value));
  }

  /** Records that a consumer polled a record. Returns its new cursor. */
  deliver([offset, value]: LogRecord, cursor: Cursor | undefined, witness: Witness): Cursor {
    this.log.claim(this.entry(value), offset, witness);
    if (cursor !== undefined && offset < cursor.next) {
      this.readers.reportWentBack(offset, cursor, witness);
    } else if (cursor !== undefined) {
      this.readers.skip({ first: cursor.next, last: offset - 1, witness, concerns: everyEntry });
    }
    return { next: offset + 1, since: witness.index };
  }
}

type LogRecord = readonly [offset: number, value: unknown];

/** Translates calls into claims about the logs of their keys. */
class Topic {
  readonly findings = new AnomalyCollector();
  /** Keys are strings here, because a poll has them as the names of fields. */
  readonly partitions = new Map<string, Partition>();
  /** The index of the first final poll after which its process had no cursor. */
  blindFinalPoll: number | undefined;
  readonly #cursors = new Map<Operation['process'], Map<string, Cursor>>();

  begin(invocation: Operation): OnCompletion {
    rejectUnsupported(invocation);
    const { f } = invocation;
    if (f === 'send') {
      return this.#send(invocation);
    }

    return (completion) => {
      if (f === 'poll' && completion.type === 'ok' && !omitsRecords(completion)) {
        this.#poll(invocation, completion);
      } else if (f === 'seek' && completion.type === 'ok') {
        this.#seek(invocation);
      } else if (f !== 'debug-topic-partitions') {
        for (const key of this.#cursorsOf(invocation).keys()) {
          this.partitions.get(key)?.readers.close(sessionOf(invocation));
        }
        this.#cursors.delete(sessionOf(invocation));
      }
    };
  }

  #partition(key: string): Partition {
    return getOrCreate(this.partitions, key, () => new Partition(key, this.findings));
  }

  #cursorsOf(invocation: Operation): Map<string, Cursor> {
    return getOrCreate(this.#cursors, sessionOf(invocation), () => new Map());
  }

  #send(invocation: Operation): OnCompletion {
    const { key, value } = parseSend(invocation);
    const partition = this.#partition(key);
    const entry = partition.entry(value);
    if (entry.invoked !== none) {
      throw malformed(invocation, `${quote(value)} is sent to key ${quote(key)} twice`);
    }
    entry.invoked = invocation.index;

    return (completion) => {
      if (completion.type === 'fail') {
        entry.failed = completion.index;
      }
      const ack = completion.type === 'ok' ? parseAck(completion, value) : undefined;
      if (ack === undefined) {
        return;
      }
      const witness = responseTo(invocation, completion);
      if (ack.key === key && stringify(ack.value) === stringify(value)) {
        partition.log.claim(entry, ack.offset, witness);
      } else {
        reportMismatchedAck(partition.log, entry, { ...witness, value: completion.value, position: ack.offset });
      }
    };
  }

  #seek(invocation: Operation): void {
    const { value, index } = invocation;
    if (!isRecord(value) || !Object.values(value).every((offset) => isIntegerFrom(0, offset))) {
      throw malformed(invocation, 'the value must be {KEY: OFFSET}, with offsets starting at 0');
    }
    for (const [key, offset] of Object.entries(value)) {
      this.#cursorsOf(invocation).set(key, { next: Number(offset), since: index });
    }
  }

  #poll(invocation: Operation, completion: Operation): void {
    const cursors = this.#cursorsOf(invocation);
    const witness = readBy('consumer', invocation, completion);
    const member = memberOf(invocation);

    for (const [key, records] of parsePoll(completion)) {
      const partition = this.#partition(key);
      for (const record of records) {
        cursors.set(key, partition.deliver(record, cursors.get(key), witness));
        partition.readers.advance(sessionOf(invocation), partition.readers.member(member), record[0]);
      }
    }

    if (isMarkedFinal({ invocation, completion })) {
      if (cursors.size === 0) {
        this.blindFinalPoll ??= completion.index;
      }
      for (const [key, { next }] of cursors) {
        const { readers } = this.#partition(key);
        readers.finish(invocation, readers.member(member), next - 1, witness);
      }
    }
  }
}

function rejectUnsupported(invocation: Operation): void {
  const { f, key, value } = invocation;
  if (f === 'subscribe') {
    const problem = 'consumer groups cannot be checked, because a rebalance moves cursors at unknown times';
    throw new RejectedOperationError(invocation, problem, 'Record a history with assign (Jepsen: --sub-via assign).');
  }
  const hasSeveralSteps = (f === 'send' || f === 'poll') && Array.isArray(value) && Array.isArray(value[1]);
  if (f === 'txn' || hasSeveralSteps) {
    const problem = 'transactions cannot be checked, because their records appear only when they commit';
    throw new RejectedOperationError(invocation, problem, 'Record a history without them (Jepsen: --no-txn).');
  }
  // A call that was recorded as one object has its result here, whose fields are lists.
  if (f === 'poll' && Object.values(recordOf(argumentsOf(invocation)[0] ?? value)).some(isNumber)) {
    throw malformed(invocation, 'a poll continues at its cursors: record its offsets as a seek before it');
  }
  if (key !== undefined) {
    throw malformed(invocation, 'the key belongs in the value, as in [["send",KEY,VALUE]]');
  }
}

/** The arguments of an operation whose value is `[[f, ...arguments]]`, or else none. */
function argumentsOf({ f, value }: Operation): readonly unknown[] {
  const step: unknown = Array.isArray(value) && value.length === 1 ? value[0] : undefined;
  return Array.isArray(step) && step[0] === f ? step.slice(1) : [];
}

export function parseSend(operation: Operation): { readonly key: string; readonly value: unknown } {
  const [key, value, ...rest] = argumentsOf(operation);
  if ((typeof key !== 'string' && typeof key !== 'number') || value === undefined || rest.length > 0) {
    throw malformed(operation, 'the value must be [["send",KEY,VALUE]]');
  }
  return { key: String(key), value };
}

/** Returns undefined if the completion has no offset: it repeats what was `sent`, or has null. */
export function parseAck(completion: Operation, sent: unknown) {
  const { key, value: result } = parseSend(completion);
  if (stringify(result) === stringify(sent) || (Array.isArray(result) && result[0] === null)) {
    return undefined;
  }
  if (!isLogRecord(result)) {
    throw malformed(completion, 'the value must be [["send",KEY,[OFFSET,VALUE]]], with offsets starting at 0');
  }
  const [offset, value] = result;
  return { key, offset, value };
}

/** Some of Maelstrom's histories do not say what their last polls returned. */
function omitsRecords(completion: Operation): boolean {
  return argumentsOf(completion).length === 0 && stringify(completion.value) === '[["poll"]]';
}

export function parsePoll(completion: Operation): (readonly [key: string, records: readonly LogRecord[]])[] {
  const problem = 'the value must be [["poll",{KEY:[[OFFSET,VALUE],...]}]], with offsets starting at 0';
  const [byKey] = argumentsOf(completion);
  if (!isRecord(byKey)) {
    throw malformed(completion, problem);
  }
  return Object.entries(byKey).map(([key, records]) => {
    if (!Array.isArray(records) || !records.every(isLogRecord)) {
      throw malformed(completion, problem);
    }
    return [key, records];
  });
}

function isLogRecord(value: unknown): value is LogRecord {
  return Array.isArray(value) && value.length === 2 && isIntegerFrom(0, value[0]);
}
