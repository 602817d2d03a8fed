import { Expander } from './expander.ts';
import type { FrontierEntry } from './frontier.ts';
import type { Model } from './model.ts';
import { type Cut, findingsFrom, isDecided, type Limits, type SearchResult } from './search.ts';
import { VisitedSet } from './visited-set.ts';

const statesPerCheck = 512;

/**
 * Runs a depth-first search on the current thread. It uses little memory and reaches long paths early, but the paths it finds are not necessarily the
 * shortest.
 *
 * With a depth limit, it may miss states within the limit. A state first reached by a long path is not expanded again when a shorter path to it is
 * found. A search cut off by any limit therefore cannot claim to have covered every state up to some depth.
 */
export function searchDepthFirst<State, Action>(
  model: Model<State, Action>,
  limits: Limits = {},
): SearchResult<State, Action> {
  const visited = VisitedSet.empty();
  const stack: FrontierEntry[] = [];
  const expander = new Expander(model, visited, (entry) => stack.push(entry), limits.depth);
  expander.seed();
  let cut: Cut | null = null;
  while (cut === null && stack.length > 0) {
    dive(expander, stack, statesPerCheck);
    if (visited.isFull) visited.grow();
    const progress = { ...expander.counts, bytes: visited.bytes };
    limits.progress?.(progress);
    cut = limits.stop?.(progress) ?? null;
    if (isDecided(model, expander.sightings) && stack.length > 0) cut = 'found';
  }
  if (limits.depth !== undefined && expander.counts.depth >= limits.depth) cut ??= 'depth';
  const findings = findingsFrom(model, visited, expander.sightings);
  const completeDepth = cut === null ? expander.counts.depth : 0;
  return { ...expander.counts, strategy: 'dfs', cut, completeDepth, findings };
}

/** Expands up to `count` states from the top of the stack. Stops early if the visited set is full. */
export function dive<State, Action>(expander: Expander<State, Action>, stack: FrontierEntry[], count: number): void {
  for (let left = count; left > 0; left--) {
    const entry = stack.pop();
    if (entry === undefined) return;
    if (!expander.expand(entry)) {
      stack.push(entry);
      return;
    }
  }
}
