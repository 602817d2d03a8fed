import type { PropertyHere } from '../../model/explorer/api.ts';

/**
 * Describes a property in the current state. Returns null if there is nothing to report, for example if the property holds as expected. `step` is the
 * current step number.
 */
export function wordsHere(
  { expectation, holds, decidedAt }: PropertyHere,
  step: number,
): { readonly words: string; readonly tone: 'good' | 'bad' } | null {
  if (decidedAt === null) return null;
  const where = decidedAt === step ? 'here' : `at step ${decidedAt}`;
  if (expectation === 'always') return { words: `broken ${where}`, tone: 'bad' };
  return { words: holds && decidedAt !== step ? `holds here, and first ${where}` : `holds ${where}`, tone: 'good' };
}
