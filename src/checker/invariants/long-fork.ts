import { plural } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { type Vocabulary, validatedCalls } from '../vocabulary.ts';
import {
  displayValue,
  type Identity,
  identityOf,
  isOk,
  malformedError,
  operationOutcome,
  recoveryIndex,
  type Success,
} from './values.ts';

/**
 * The operations that this checker accepts. It refuses reads that are marked `final`. Its *final
 * reads* are instead those that begin after the run has recovered from its faults.
 */
export const longForkVocabulary: Vocabulary = {
  name: 'long-fork',
  functions: ['read', 'write', 'txn'],
  needsInvocations: false,
  refusesFinal: true,
};

/**
 * Finds long forks, which parallel snapshot isolation allows but snapshot isolation forbids. In a
 * `long-fork`, one read observes the write to `x` but not the write to `y`, while another observes
 * `y` but not `x`, so the reads disagree on the order of the writes.
 *
 * Operations are transactions. Each key is written once, by a `write` with the value `[["w",k,v]]`.
 * A `read` has the value `[["r",k,v],...]`, with nil for unwritten keys. If the history contains
 * writes, reading a value that was never written is a `garbage-read`. An acknowledged write that is
 * missing from all final reads is `lost`.
 *
 * A key that is written twice cannot be checked, because there is no way to tell which write a read
 * missed.
 *
 * The `rw-register` checker finds long forks too, but not in a history that records only reads.
 */
export function checkLongFork(history: readonly Operation[]): CheckerResult {
  const transactions = validatedCalls(history, longForkVocabulary);
  const writes = collectWrites(transactions);
  const findings = new AnomalyCollector();
  const partialReads: PartialReads = new Map();
  /**
   * The first value read for each key. If the history records no writes, later reads are compared
   * with this value instead of the written one.
   */
  const firstValues = new Map<Identity, Identity>();
  /** Signs that a key was written twice, in which case the history cannot be checked. */
  const problems: string[] = [];

  let reads = 0;
  for (const pair of transactions.filter(isOk)) {
    const read = readOf(pair);
    if (read === null) {
      continue;
    }
    reads++;
    if (writes.keys.size === 0) {
      compareWithOtherReads(read, firstValues, problems);
    } else {
      compareWithWrites(read, writes, findings, problems);
    }
    checkForks(read, partialReads, findings);
  }
  checkLostWrites(history, transactions, writes, findings);
  findings.acknowledgedWrites = [...writes.keys.values()].filter(({ acknowledged }) => acknowledged).length;

  const stats = { reads, keys: writes.keys.size, ...findings.counts() };
  return findings.verdict(stats, () => {
    if (reads === 0) {
      return ['unknown', 'no read succeeded'];
    }
    const [problem] = [...writes.duplicates, ...problems];
    if (problem !== undefined) {
      return ['unknown', `the history is not a long-fork test: ${problem}`];
    }
    return [true, `${plural(reads, 'read')} agree on one order of the writes`];
  });
}

interface Write {
  readonly value: Identity;
  readonly acknowledged: boolean;
  /** Whether the write definitely had no effect. */
  readonly failed: boolean;
  readonly index: number;
}

interface Writes {
  /**
   * Maps each key to its write. If a key was written several times, this is the first write that
   * did not fail, or the last one if all failed.
   */
  readonly keys: ReadonlyMap<Identity, Write>;
  /** The completion index of the first failed write of each `[key, value]`, as text. */
  readonly failures: ReadonlyMap<string, number>;
  /** A message for each repeated write of a key. */
  readonly duplicates: readonly string[];
}

interface Read {
  readonly pair: Success;
  readonly keys: readonly { readonly key: unknown; readonly value: unknown }[];
}

/** A single read or write within a transaction, such as `["r","x",1]`. */
type MicroOp = readonly [name: string, key: unknown, value: unknown];

function parseMicroOps(operation: Operation): readonly MicroOp[] {
  const { value, type } = operation;
  // An invocation without a value is a read whose keys only appear in its completion.
  if (type === 'invoke' && (value === null || value === undefined)) {
    return [];
  }
  const isMicroOp = (microOp: unknown): microOp is MicroOp => Array.isArray(microOp) && typeof microOp[0] === 'string';
  if (Array.isArray(value) && value.every(isMicroOp)) {
    return value;
  }
  throw malformedError(operation, 'the value of a transaction must be a list of ["r",k,v] and ["w",k,v]');
}

function collectWrites(transactions: readonly Pair[]): Writes {
  const keys = new Map<Identity, Write>();
  const failures = new Map<string, number>();
  const duplicates: string[] = [];
  for (const pair of transactions) {
    for (const [name, key, value] of parseMicroOps(pair.invocation)) {
      if (name !== 'w' && name !== 'write') {
        continue;
      }
      const id = identityOf(key);
      const outcome = operationOutcome(pair);
      const failed = outcome === 'fail';
      const { index } = pair.completion ?? pair.invocation;
      if (failed) {
        failures.getOrInsertComputed(stringify([key, value]), () => index);
      }

      const known = keys.get(id);
      if (known !== undefined && !known.failed && !failed) {
        duplicates.push(`key ${displayValue(key)} is written more than once (operation #${pair.invocation.index})`);
      }
      if (known === undefined || known.failed) {
        keys.set(id, { value: identityOf(value), acknowledged: outcome === 'ok', failed, index });
      }
    }
  }
  return { keys, failures, duplicates };
}

/**
 * Returns the keys and values that a transaction read, or null if the transaction is not read-only.
 */
function readOf(pair: Success): Read | null {
  const microOps = parseMicroOps(pair.completion);
  const isRead = microOps.length > 0 && microOps.every(([name]) => name === 'r' || name === 'read');
  return isRead ? { pair, keys: microOps.map(([, key, value]) => ({ key, value: value ?? null })) } : null;
}

/**
 * Adds to `problems` if this read and an earlier read returned different values for a key, which
 * means that the key was written twice. Used for histories that record no writes.
 */
function compareWithOtherReads({ pair, keys }: Read, firstValues: Map<Identity, Identity>, problems: string[]): void {
  for (const { key, value } of keys.filter((entry) => entry.value !== null)) {
    const first = firstValues.getOrInsertComputed(identityOf(key), () => identityOf(value));
    if (first !== identityOf(value)) {
      problems.push(`reads show two values of key ${displayValue(key)} (operation #${pair.completion.index})`);
    }
  }
}

/** Reports a `garbage-read` for each value that no write explains. */
function compareWithWrites({ pair, keys }: Read, writes: Writes, findings: AnomalyCollector, problems: string[]): void {
  const { index } = pair.completion;
  for (const { key, value } of keys) {
    if (value === null) {
      continue;
    }
    const write = writes.keys.get(identityOf(key));
    if (write?.value === identityOf(value) && !write.failed) {
      continue;
    }
    if (write !== undefined && writes.duplicates.length > 0) {
      const observed = `${displayValue(value)} of key ${displayValue(key)}`;
      problems.push(`operation #${index} reads ${observed}, which is written more than once`);
      continue;
    }

    const failed = writes.failures.get(stringify([key, value])) ?? null;
    const reason =
      failed === null ? 'which was never written to it' : `whose write had definitely failed (operation #${failed})`;
    findings.add('garbage-read', index, () => ({
      sentence: `A read returned ${displayValue(value)} for key ${displayValue(key)}, ${reason} (operation #${index}).`,
      operations: sortedIndices(index, failed ?? index),
      details: { key, value },
    }));
  }
}

/** Finds acknowledged writes that are missing from all final reads. */
function checkLostWrites(
  history: readonly Operation[],
  transactions: readonly Pair[],
  writes: Writes,
  findings: AnomalyCollector,
): void {
  const recovered = recoveryIndex(history);
  const finalReads = transactions
    .filter(isOk)
    .filter(({ invocation }) => invocation.index > recovered)
    .flatMap((pair) => readOf(pair) ?? []);

  /**
   * For each key, the last read of it after recovery, and whether any read after recovery found a
   * value for it.
   */
  const found = new Map<Identity, { readonly pair: Success; readonly key: unknown; readonly isSeen: boolean }>();
  for (const { pair, keys } of finalReads) {
    for (const { key, value } of keys) {
      const id = identityOf(key);
      found.set(id, { pair, key, isSeen: value !== null || found.get(id)?.isSeen === true });
    }
  }

  for (const [id, { pair, key, isSeen }] of found) {
    const write = writes.keys.get(id);
    if (isSeen || write?.acknowledged !== true) {
      continue;
    }
    const acknowledgement = `The write of key ${displayValue(key)} was acknowledged (operation #${write.index})`;
    findings.add('lost', write.index, () => ({
      sentence: `${acknowledgement}, but no final read shows it (operation #${pair.completion.index}).`,
      operations: sortedIndices(write.index, pair.completion.index),
      details: { key },
    }));
  }
}

/** A read that observed the write to one key but not the write to another. */
interface PartialRead {
  readonly pair: Success;
  /** The key that it observed, and its value. */
  readonly key: unknown;
  readonly value: unknown;
}

/** `get(x).get(y)` is the first read that observed the write to x, but not the write to y. */
type PartialReads = Map<Identity, Map<Identity, PartialRead>>;

/**
 * Reports a long fork if this read observed the write to one key but not to another, and an earlier
 * read observed the opposite.
 */
function checkForks({ pair, keys }: Read, partialReads: PartialReads, findings: AnomalyCollector): void {
  const seen = keys.filter(({ value }) => value !== null);
  const unseen = keys.filter(({ value }) => value === null);

  let isReported = false;
  for (const { key, value } of seen) {
    const id = identityOf(key);
    const byMissedKey = partialReads.getOrInsertComputed(id, () => new Map<Identity, PartialRead>());
    for (const { key: other } of unseen) {
      const otherId = identityOf(other);
      byMissedKey.getOrInsert(otherId, { pair, key, value });

      const reverse = partialReads.get(otherId)?.get(id);
      // Report at most one fork per read, because all of the read's keys reveal the same fork.
      if (reverse === undefined || isReported) {
        continue;
      }
      isReported = true;
      findings.add('long-fork', pair.completion.index, () =>
        describeFork({ pair, key, value }, { ...reverse, key: other }),
      );
    }
  }
}

/** Describes two reads, each of which observed the key that the other missed. */
function describeFork(first: PartialRead, second: PartialRead) {
  const firstRead = describePartialRead(first, second.key);
  const secondRead = describePartialRead(second, first.key);
  return {
    sentence: `Operation ${firstRead}, but operation ${secondRead}: they disagree on the order of the two writes.`,
    operations: sortedIndices(first.pair.completion.index, second.pair.completion.index),
    details: { keys: [first.key, second.key] },
  };
}

function describePartialRead({ pair, key, value }: PartialRead, missedKey: unknown): string {
  const observed = `${displayValue(value)} of key ${displayValue(key)}`;
  return `#${pair.completion.index} read ${observed} and nothing of key ${displayValue(missedKey)}`;
}
