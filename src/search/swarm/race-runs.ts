import { seededRandom } from '../../base/random.ts';
import type { RunRequest } from '../../controller/spec/resolve.ts';
import { databasesWithLateWrites, lateWrites } from '../../nemesis/faults/late-writes.ts';
import { nemesisSpec } from '../../nemesis/spec.ts';
import { dependenciesOf } from '../../system/definition.ts';
import { dependencyTurns } from './connection-faults.ts';

/**
 * The number of race runs with which a swarm begins. Races are the most common bugs of services,
 * and the cheapest to find.
 */
const firstRaceRuns = 2;
/**
 * The number of runs at the start of a swarm that have a fixed purpose: the race runs, and one turn
 * of each connection fault.
 */
export const firstAimedRuns = firstRaceRuns + dependencyTurns.length;

/**
 * Turns the first runs of a swarm, and a tenth of those after `firstAimedRuns`, into race runs:
 * short ones with bursts and late writes, but no other faults. Options that the user has set are
 * kept.
 */
export function withRaceSearch(request: RunRequest, index: number, seed: number): RunRequest {
  if (!searchesRaces(request)) {
    return request;
  }
  const isDrawn = index >= firstAimedRuns && seededRandom(seed).fork('races').integer(1, 10) === 1;
  if (index >= firstRaceRuns && !isDrawn) {
    return request;
  }
  const { timeLimitMs = 3000 } = request;
  const system = request.system.definition;
  const isAllowed = system.survives?.includes(lateWrites.name) ?? true;
  const hasLateWrites = isAllowed && databasesWithLateWrites(system).length > 0;
  const nemeses = hasLateWrites ? [nemesisSpec(lateWrites.name, { at: 0, for: timeLimitMs / 1000 })] : [];
  return { burst: 4, rate: 30, concurrency: { count: 12 }, ...request, timeLimitMs, nemeses };
}

/**
 * Whether the user has left the faults open, and the system has a database: a dependency that is
 * not a Node.js program.
 */
function searchesRaces({ nemeses, system }: RunRequest): boolean {
  return nemeses === undefined && [...dependenciesOf(system.definition).values()].some(({ program }) => !program);
}
