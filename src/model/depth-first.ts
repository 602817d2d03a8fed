import { Expander } from './expander.ts';
import type { FrontierEntry } from './frontier.ts';
import type { Model } from './model.ts';
import { collectFindings, isDecided, type SearchLimits, type SearchResult, type StopReason } from './search.ts';
import { VisitedSet } from './visited-set.ts';

/** The number of states to expand between limit checks. */
const statesPerCheck = 512;

/**
 * Runs a depth-first search on the current thread. It uses little memory and reaches long paths
 * early, but the paths it finds are not necessarily the shortest.
 *
 * With a depth limit, it may miss states within the limit. A state first reached by a long path is
 * not expanded again when a shorter path to it is found. A search cut off by any limit therefore
 * cannot claim to have covered every state up to some depth.
 */
export function searchDepthFirst<State, Action>(
  model: Model<State, Action>,
  limits: SearchLimits = {},
): SearchResult<State, Action> {
  const visited = VisitedSet.empty();
  const stack: FrontierEntry[] = [];
  const expander = new Expander(model, visited, (entry) => stack.push(entry), limits.depth);
  expander.seed();

  let stopReason: StopReason | null = null;
  while (stopReason === null && stack.length > 0) {
    expandDepthFirst(expander, stack, statesPerCheck);
    if (visited.isFull) {
      visited.grow();
    }

    const progress = { ...expander.counts, bytes: visited.bytes };
    limits.progress?.(progress);
    stopReason = limits.stop?.(progress) ?? null;
    if (isDecided(model, expander.discoveries) && stack.length > 0) {
      stopReason = 'found';
    }
  }

  if (limits.depth !== undefined && expander.counts.depth >= limits.depth) {
    stopReason ??= 'depth';
  }
  const findings = collectFindings(model, visited, expander.discoveries);
  const completeDepth = stopReason === null ? expander.counts.depth : 0;
  return { ...expander.counts, strategy: 'dfs', stopReason, completeDepth, findings };
}

/**
 * Expands up to `count` states from the top of the stack. Stops early if the visited set is full.
 */
export function expandDepthFirst<State, Action>(
  expander: Expander<State, Action>,
  stack: FrontierEntry[],
  count: number,
): void {
  for (let remaining = count; remaining > 0; remaining--) {
    const entry = stack.pop();
    if (entry === undefined) {
      return;
    }
    if (!expander.expand(entry)) {
      stack.push(entry);
      return;
    }
  }
}
