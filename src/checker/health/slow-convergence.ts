import { eventsOf, isEventStart } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';

const slowConvergenceNs = 120e9;
const slowConvergenceWarning =
  'the final state was right only after more than two minutes, as when a job or a stale cache entry expires: if that is too late, set convergenceMs';

/** Warns if the final state took over two minutes to become correct. */
export function slowConvergenceWarnings(history: readonly Operation[]): string[] {
  const tookLong = (name: 'convergence' | 'final-checks', { index, time = 0 }: Operation): boolean => {
    const start = history.findLast((operation) => operation.index < index && isEventStart(operation, name));
    return time - (start?.time ?? time) > slowConvergenceNs;
  };
  const reads = eventsOf(history, 'convergence').filter(({ value }) => value === 'converged');
  const checks = eventsOf(history, 'final-checks').filter(({ value }) => value.every((each) => each.violations === 0));
  const isSlow =
    reads.some((end) => tookLong('convergence', end)) || checks.some((end) => tookLong('final-checks', end));
  return isSlow ? [slowConvergenceWarning] : [];
}
