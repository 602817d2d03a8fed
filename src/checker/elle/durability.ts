import { addToList } from '../../base/multimap.ts';
import { counted, Findings } from '../verdict.ts';
import { type Analysis, isCommitted, nameOf, operationsOf } from './analysis.ts';
import { none } from './registers/versions.ts';
import type { Transactions } from './transactions.ts';

export interface Durability {
  /** The acknowledged writes that are missing at the end, reported as `lost` anomalies. */
  readonly findings: Findings;
  /** The number of writes by committed transactions. */
  readonly acknowledged: number;
  /** A clause that describes the checked writes, for use in the verdict's reason. Empty if no write was acknowledged. */
  readonly inWords: string;
}

/**
 * Checks that no acknowledged write is missing at the end, regardless of the isolation model. A write is lost if it is absent from every final read
 * of its key. Keys without a final read are not checked.
 */
export function judgeDurability(analysis: Analysis): Durability {
  const { transactions } = analysis;
  const { writes, operands, keys, owners, versions, begins } = transactions;
  const findings = new Findings();
  const readsOf = new Map<number, number[]>();
  for (const reader of finalReadsOf(transactions)) {
    for (let micro = begins[reader] as number; micro < (begins[reader + 1] as number); micro++) {
      addToList(readsOf, keys[micro] as number, micro);
    }
  }
  let judged = 0;
  let unjudged = 0;
  const keptOf = new Map([...readsOf].map(([key, reads]) => [key, analysis.keptBy(key, reads)]));
  for (let micro = 0; micro < owners.length; micro++) {
    const writer = owners[micro] as number;
    if (writes[micro] === 0 || !isCommitted(transactions, writer)) continue;
    const key = keys[micro] as number;
    const version = operands[micro] as number;
    const isKept = keptOf.get(key);
    if (!isKept) {
      unjudged++;
      continue;
    }
    judged++;
    if (isKept(version)) continue;
    findings.add('lost', () => {
      const read = readsOf.get(key)?.at(-1) as number;
      const reader = owners[read] as number;
      const words = versions.words(version);
      const [name, last] = [writer, reader].map((each) => nameOf(transactions, each));
      return {
        sentence: `${name} was acknowledged, but its write of ${words.value} to ${words.key} is gone: ${last}, a final read, found ${analysis.found(read)}.`,
        operations: operationsOf(transactions, [writer, reader]),
        details: { key: words.key, value: words.value },
      };
    });
  }
  const kept = judged === 0 ? '' : `; none of ${counted(judged, 'acknowledged write')} was lost`;
  const open = unjudged === 0 ? '' : `; no final read tells of ${counted(unjudged, 'acknowledged write')}`;
  return { findings, acknowledged: judged + unjudged, inWords: `${kept}${open}` };
}

/**
 * How long to wait after the last write before all replicas can be assumed to have caught up. The wait is this factor times the longer of two
 * durations: the slowest committed transaction, and the longest gap between operations before that write.
 */
const leastPause = 10;

/**
 * Returns the final reads: committed read-only transactions that began after all writes had finished.
 *
 * A read right after the last write may hit a lagging replica and make a write look lost. So if the history marks the point of recovery or its first
 * final read, only reads from that point on count. Otherwise only reads after a long pause count.
 */
function finalReadsOf(transactions: Transactions): number[] {
  const { count, owners, writes, invocations, completions, times, end } = transactions;
  const wrote = new Uint8Array(count);
  for (let micro = 0; micro < owners.length; micro++) if (writes[micro] === 1) wrote[owners[micro] as number] = 1;
  let lastWrite = none;
  for (let writer = 0; writer < count; writer++) {
    if (wrote[writer] === 1)
      lastWrite = Math.max(lastWrite, invocations[writer] as number, completions[writer] as number);
  }
  const readers: number[] = [];
  for (let reader = 0; reader < count; reader++) {
    if (wrote[reader] === 1 || (invocations[reader] as number) <= lastWrite) continue;
    if (isCommitted(transactions, reader)) readers.push(reader);
  }
  if (readers.length === 0) return readers;
  if (end !== none) return readers.filter((reader) => (invocations[reader] as number) >= end);
  const timeAt = (place: number | undefined): number => times[place ?? none] ?? Number.NaN;
  let longest = 0;
  for (let transaction = 0; transaction < count; transaction++) {
    const took = timeAt(completions[transaction]) - timeAt(invocations[transaction]);
    if (took > longest && isCommitted(transactions, transaction)) longest = took;
  }
  // Also consider the longest gap between operations. In a test with a low transaction rate, such a gap is normal and does not count as a pause.
  for (let place = 1; place <= lastWrite; place++) {
    const silence = timeAt(place) - timeAt(place - 1);
    if (silence > longest) longest = silence;
  }
  const begin = timeAt(lastWrite) + leastPause * longest;
  return readers.filter((reader) => timeAt(invocations[reader]) > begin);
}
