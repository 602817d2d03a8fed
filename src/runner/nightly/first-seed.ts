import { seededRandom } from '../../base/random.ts';
import { resolveInRotation } from '../../controller/spec/resolve.ts';
import type { RunRequest } from '../../controller/spec/run-request.ts';
import type { Situation } from '../many/situations.ts';

/** Limits the search, because generating the options of one run takes about a millisecond. */
const maxCandidates = 100;
/** Even a short nightly run gets this far. */
export const firstRunCount = 20;

/**
 * Chooses a swarm's first seed so that its first `firstRunCount` runs include as many of the
 * planned kinds of faults as possible. Some faults occur in fewer than one run in a hundred, so a
 * short nightly run could otherwise miss them.
 *
 * A swarm uses consecutive seeds, and each seed determines a run's faults. `planned` lists what the
 * swarm should cover, such as workloads and faults; only the faults matter here.
 */
export function findFirstSeed(request: RunRequest, planned: readonly Situation[], nightlySeed: number): number {
  const random = seededRandom(nightlySeed).fork('first seed');
  let best = { seed: 0, missing: Number.POSITIVE_INFINITY };
  for (let candidate = 0; candidate < maxCandidates && best.missing > 0; candidate++) {
    const seed = random.integer(0, 0x7fffffff);
    const specs = Array.from({ length: firstRunCount }, (_, offset) => resolveInRotation(request, seed + offset));
    const drawn = new Set(specs.flatMap(({ nemeses }) => nemeses.map(({ name }) => name)));
    const missing = planned.filter(({ kind, name }) => kind === 'fault' && !drawn.has(name)).length;
    if (missing < best.missing) {
      best = { seed, missing };
    }
  }
  return best.seed;
}
