// Warnings about a cluster that has settled, but slowly.

import { formatDuration } from '../../base/format.ts';
import { quantile } from '../../base/numbers.ts';
import { type HarnessEvent, waitsFor } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import { noticedFaults } from './excuses.ts';
import { requestsOf } from './failed-requests.ts';

const slowConvergenceNs = 120e9;
const slowConvergenceWarning =
  'the final state was right only after more than two minutes, as when a job or a stale cache entry expires: if that is too late, set convergenceMs';

export function slowRecoveryWarnings(history: readonly Operation[]): string[] {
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
function slowKinds({ time = 0, value }: HarnessEvent<'settle'>, history: readonly Operation[]): string[] {
  const traits = traitsOf(history);
  const successes = requestsOf(history).filter(
    ({ completion }) => completion.type === 'ok' && !traits.mayBlock(completion),
  );
  const firstFaultNs = noticedFaults(history)[0]?.startTime ?? 0;
  const medianNs = (f: string, fromNs: number, toNs: number) => {
    const calls = successes.filter(
      ({ invocation, beginNs, endNs }) => invocation.f === f && fromNs <= beginNs && endNs <= toNs,
    );
    return quantile(Float64Array.from(calls, ({ beginNs, endNs }) => endNs - beginNs).sort(), 0.5) ?? Number.NaN;
  };
  return [...new Set(successes.map(({ invocation }) => invocation.f))].filter(
    (f) => medianNs(f, time - value.durationNs, time) > Math.max(slowNs, slowdown * medianNs(f, 0, firstFaultNs)),
  );
}
