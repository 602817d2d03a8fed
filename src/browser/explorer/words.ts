import type { PropertyHere } from '../../model/explorer/api.ts';

/**
 * Returns a note such as `broken at step 3` or `holds here` for a property on the displayed path. `step` is the current step number. Returns null if
 * the path has not decided the property yet, for example if an invariant has held so far.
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
