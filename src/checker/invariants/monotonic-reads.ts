import { type Operation, sessionOf } from '../../history/operation.ts';
import { type CheckerResult, citing, counted, Findings } from '../verdict.ts';
import { callsOf, type Vocabulary } from '../vocabulary.ts';
import { isNumeric, isOk, malformed, type Numeric, named, type Success } from './values.ts';

export const monotonicVocabulary: Vocabulary = {
  name: 'monotonic-reads',
  functions: ['read', 'add', 'increment', 'append'],
  needsInvocations: false,
};

/**
 * Checks a number that never decreases, such as the length of a log. A `read` must never return less than an earlier read by the same process
 * (`non-monotonic-read`). Reads by different processes are not compared. Nil is treated as less than any number.
 */
export function checkMonotonicReads(history: readonly Operation[]): CheckerResult {
  const calls = callsOf(history, monotonicVocabulary);
  for (const { invocation } of named(calls, 'add', 'increment')) {
    const { value } = invocation;
    if (isNumeric(value) && value < 0)
      throw malformed(invocation, 'a number that only grows cannot get a negative addition');
  }
  const reads = named(calls, 'read').filter(isOk);
  const highest = new Map<Operation['process'], { readonly read: Success; readonly value: Numeric }>();
  const findings = new Findings();
  let compared = 0;
  for (const read of reads) {
    const { completion, invocation } = read;
    const value = completion.value ?? Number.NEGATIVE_INFINITY;
    if (value !== Number.NEGATIVE_INFINITY && !isNumeric(value)) {
      throw malformed(completion, 'the value of a read must be a number');
    }
    const before = highest.get(sessionOf(invocation));
    if (before !== undefined) compared++;
    if (before === undefined || value >= before.value) {
      highest.set(sessionOf(invocation), { read, value });
      continue;
    }
    findings.add('non-monotonic-read', () => nonMonotonic(before.read, read));
  }
  const stats = { reads: reads.length, processes: highest.size, ...findings.counts() };
  return findings.verdict(stats, () => {
    if (compared === 0) return ['unknown', 'no process read more than once'];
    const who = counted(highest.size, 'process', 'processes');
    return [true, `what ${who} read never went down (${counted(reads.length, 'read')})`];
  });
}

function nonMonotonic(before: Success, read: Success) {
  const [first, second] = [before.completion, read.completion];
  return {
    sentence: `Process ${sessionOf(second)} read ${first.value} (operation ${first.index}) and later ${second.value ?? 'nothing'} (operation ${second.index}).`,
    operations: citing(first.index, second.index),
    details: { process: sessionOf(second), values: [first.value, second.value ?? null] },
  };
}
