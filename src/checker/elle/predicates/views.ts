// How much of the predicate reads a level takes into account. There are four views:
//
// - `items` has the rows that were returned. It serves the levels below read atomic.
// - `repeatable` also has the reads that found no row under one key, and the writes that a
//   predicate read certainly saw. It has no phantoms.
// - `direct` has phantoms. It serves the levels at which seeing a version does not mean seeing the
//   writers of earlier ones, so it lacks the lower bounds of reads that have several versions left.
// - `all` has everything.

import { allowsPhantoms } from '../anomalies.ts';
import type { IsolationLevel } from '../registers/levels.ts';
import { levelBoundsFor } from '../registers/register-models.ts';

export type View = 'items' | 'repeatable' | 'direct' | 'all';

/** The view in which a level is decided for a requested model or anomaly. */
export function viewOf(name: string, { rule }: IsolationLevel): View {
  if (rule === 'committed' || rule === 'cursor' || rule === 'monotonic') {
    return 'items';
  }
  const isDirect = rule === 'atomic' || rule === 'causal';
  if (allowsPhantoms(name)) {
    return isDirect ? 'items' : 'repeatable';
  }
  return isDirect ? 'direct' : 'all';
}

/** The views that confirm the requested models and anomalies. */
export function viewsOf(names: readonly string[]): View[] {
  return names.map((name) => {
    const bounds = levelBoundsFor(name);
    return bounds === null ? 'items' : viewOf(name, bounds.holdsIf);
  });
}
