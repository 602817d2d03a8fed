// Warnings about a cluster that has settled, but slowly.

import { formatDuration } from '../../base/format.ts';
import { quantile } from '../../base/numbers.ts';
import { type HarnessEvent, waitsFor } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import { noticedFaults } from './excuses.ts';
import { type Request, requestsOf } from './failed-requests.ts';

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
  const firstFaultNs = noticedFaults(history)[0]?.startTime ?? 0;
  const isIn = ({ beginNs, endNs }: Request, fromNs: number, toNs: number) => fromNs <= beginNs && endNs <= toNs;
  const isEarly = (request: Request) => isIn(request, 0, firstFaultNs);
  const isLate = (request: Request) => isIn(request, time - value.durationNs, time);
  const successes = requestsOf(history)
    .filter(({ completion }) => completion.type === 'ok' && !traits.mayBlock(completion))
    .filter((request) => isEarly(request) || isLate(request));
  const medianNs = (calls: readonly Request[]) =>
    quantile(Float64Array.from(calls, ({ beginNs, endNs }) => endNs - beginNs).sort(), 0.5) ?? Number.NaN;
  return [...Map.groupBy(successes, ({ invocation }) => invocation.f)]
    .filter(
      ([, calls]) => medianNs(calls.filter(isLate)) > Math.max(slowNs, slowdown * medianNs(calls.filter(isEarly))),
    )
    .map(([f]) => f);
}
