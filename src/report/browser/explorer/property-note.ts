import type { PropertyStatus } from '../../../model/explorer/api.ts';

/**
 * Returns the note that the model explorer shows for a property, such as `violated at step 3` or
 * `holds here`. The user has followed a path through the model's states, and is now at `step`.
 *
 * `decidedAt` is the first step at which an `always` property failed, or any other property held.
 * If the path has no such step, there is no note, and the result is null.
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
