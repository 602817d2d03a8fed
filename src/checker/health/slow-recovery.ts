// Warnings about a cluster that has settled, but slowly.

import { binarySearch } from '../../base/binary-search.ts';
import { formatDuration } from '../../base/format.ts';
import { quantile } from '../../base/numbers.ts';
import { type HarnessEvent, waitsFor } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import { noticedFaults } from './excuses.ts';
import { type Request, requestsOf } from './failed-requests.ts';

const slowConvergenceNs = 120e9;
const slowConvergenceWarning =
  'the final state was right only after more than two minutes, as when a job or a stale cache entry expires: if that is too late, set convergenceMs';

export function slowRecoveryWarnings(history: History): string[] {
  const settled = (condition: string) =>
    waitsFor(history, condition).filter(({ value }) => value.outcome === 'settled');
  const [load] = settled('load');
  const slow = load === undefined ? [] : slowKinds(load, history);
  const finalStates = [...settled('convergence'), ...settled('final-checks')];
  return [
    ...slow.map((f) => `${f} stayed ${slowdown} times slower after the faults, at over ${formatDuration(slowNs)}`),
    ...(finalStates.some(({ value }) => value.durationNs > slowConvergenceNs) ? [slowConvergenceWarning] : []),
  ];
}

/** An operation has stayed slow if its latency has grown by this factor and exceeds `slowNs`. */
const slowdown = 10;
const slowNs = 250e6;

/**
 * Returns the names of the operations whose median latency is far higher in the closing phase than
 * before the first fault.
 */
function slowKinds({ time = 0, value }: HarnessEvent<'settle'>, history: History): string[] {
  const traits = traitsOf(history);
  const firstFaultNs = noticedFaults(history)[0]?.startTime ?? 0;
  const indexAt = (timeNs: number) => binarySearch(0, history.length, (i) => (history.at(i)?.time ?? 0) >= timeNs);
  const mediansIn = (fromNs: number, toNs: number): Map<string, number> => {
    const successes = requestsOf(history.slice(indexAt(fromNs), indexAt(toNs + 1)))
      // A completion that lacks its invocation belongs to a call that began earlier.
      .filter(({ invocation, completion }) => invocation.type === 'invoke' && completion.type === 'ok')
      .filter(({ invocation }) => !traits.mayBlock(invocation));
    const byName = Map.groupBy(successes, ({ invocation }) => invocation.f);
    return new Map([...byName].map(([f, calls]) => [f, medianNs(calls)]));
  };
  const late = mediansIn(time - value.durationNs, time);
  return [...mediansIn(0, firstFaultNs)]
    .filter(([f, earlyNs]) => (late.get(f) ?? 0) > Math.max(slowNs, slowdown * earlyNs))
    .map(([f]) => f);
}

function medianNs(calls: readonly Request[]): number {
  return quantile(Float64Array.from(calls, ({ beginNs, endNs }) => endNs - beginNs).sort(), 0.5) ?? Number.NaN;
}
