import { plural } from '../../base/format.ts';
import type { Operation } from '../../history/operation.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { type Vocabulary, validatedCalls } from '../vocabulary.ts';
import { displayValue, type Identity, identityOf, isOk, malformedError } from './values.ts';

export const idsVocabulary: Vocabulary = {
  name: 'unique-ids',
  functions: ['generate'],
  needsInvocations: false,
  // Reject operations that are marked as final reads, since this checker looks for no lost writes.
  refusesFinal: true,
};

/** Checks that `generate` never returns the same id twice (`duplicated`). */
export function checkUniqueIds(history: readonly Operation[]): CheckerResult {
  const pairs = validatedCalls(history, idsVocabulary);
  const findings = new AnomalyCollector();
  const firstIndexById = new Map<Identity, number>();

  const successes = pairs.filter(isOk).toSorted((a, b) => a.completion.index - b.completion.index);
  for (const { completion } of successes) {
    const { value, index } = completion;
    if (value === null || value === undefined) {
      throw malformedError(completion, 'the value must be the generated id');
    }
    const id = identityOf(value);
    const first = firstIndexById.get(id);
    if (first === undefined) {
      firstIndexById.set(id, index);
      continue;
    }
    findings.add('duplicated', index, () => ({
      sentence: `Id ${displayValue(value)} was generated twice: by operation #${first} and by operation #${index}.`,
      operations: sortedIndices(first, index),
      details: { id: value },
    }));
  }

  const stats = { attempted: pairs.length, generated: successes.length, distinct: firstIndexById.size };
  return findings.verdict(stats, () =>
    successes.length === 0
      ? ['unknown', 'no id was generated']
      : [true, `${plural(firstIndexById.size, 'id')}, all unique`],
  );
}
