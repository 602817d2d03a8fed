import type { PropertyStatus } from '../../model/explorer/api.ts';

/**
 * Returns a note such as `violated at step 3` or `holds here` for a property on the displayed path.
 * `step` is the current step number. Returns null if the path has not decided the property yet, for
 * example if an invariant has held so far.
 */
export function propertyNote(
  { expectation, holds, decidedAt }: PropertyStatus,
  step: number,
): { readonly text: string; readonly tone: 'good' | 'bad' } | null {
  if (decidedAt === null) {
    return null;
  }
  const where = decidedAt === step ? 'here' : `at step ${decidedAt}`;
  if (expectation === 'always') {
    return { text: `violated ${where}`, tone: 'bad' };
  }
  return { text: holds && decidedAt !== step ? `holds here, first held ${where}` : `holds ${where}`, tone: 'good' };
}
