import { plural } from '../../base/format.ts';
import { clientPairs, type Operation, type Pair } from '../../history/operation.ts';
import { isOk, type Success } from '../invariants/values.ts';
import { AnomalyCollector, type CheckerResult, type FaultRecord } from '../verdict.ts';
import { extractFaults } from './faults.ts';
import { isUnsent } from './unsent.ts';

export interface AvailabilityOptions {
  /** The window length for reporting success rates, in milliseconds. Defaults to 1 s. */
  readonly windowMs?: number;
  /**
   * The longest allowed period without a successful operation, in milliseconds. A longer one is
   * reported as `outage`. No limit by default.
   */
  readonly maxOutageMs?: number;
  /**
   * The minimum fraction of operations that must succeed over the whole history. A lower one is
   * reported as `unavailable`. No limit by default.
   */
  readonly minOkRate?: number;
}

/**
 * Measures availability: the success rate per time window, the longest outage, and two recovery
 * times for each fault. One runs from the fault's injection and the other from its end. Each lasts
 * until a newly invoked operation succeeds.
 *
 * These are only statistics unless `maxOutageMs` or `minOkRate` is set, in which case a violated
 * limit is an anomaly. Operations that were never sent are ignored.
 */
export function checkAvailability(history: readonly Operation[], options: AvailabilityOptions = {}): CheckerResult {
  const { windowMs = 1000, maxOutageMs = Number.POSITIVE_INFINITY, minOkRate = 0 } = options;
  const all = clientPairs(history);
  const pairs = all.filter(wasSent);
  const successes = pairs.filter(isOk).toSorted((a, b) => a.completion.index - b.completion.index);
  const outages = findOutages(history, successes);
  if (outages === null) {
    const reason = pairs.length === 0 ? 'there are no client operations' : 'the operations have no timestamps';
    return { valid: 'unknown', reason, anomalies: [], stats: { operations: pairs.length, ok: successes.length } };
  }
  const okShare = successes.length / pairs.length;
  const longest = outages.reduce((a, b) => (lengthNs(b) > lengthNs(a) ? b : a));
  const findings = new AnomalyCollector();
  const isObserved = ({ fromNs, toNs }: Outage): boolean => {
    const invoked = all.filter(({ invocation: { time = 0 } }) => time >= fromNs && time < toNs);
    return invoked.filter(wasSent).length >= invoked.length / 2;
  };
  const longOutages = outages.filter((outage) => lengthNs(outage) > maxOutageMs * 1e6);
  for (const outage of longOutages.filter(isObserved)) {
    findings.add('outage', outage.operations[0], () => outageAnomaly(outage, maxOutageMs));
  }
  if (okShare < minOkRate) {
    findings.add('unavailable', undefined, () => unavailableAnomaly(successes.length, pairs.length, minOkRate));
  }
  const stats = {
    operations: pairs.length,
    ok: successes.length,
    okShare,
    longestOutageMs: lengthNs(longest) / 1e6,
    longestOutageFromMs: longest.fromNs / 1e6,
    windowMs,
    okShareByWindow: okRatesByWindow(pairs, windowMs * 1e6),
    faults: extractFaults(history).map((fault) => recoveryTimes(fault, successes)),
  };
  return findings.verdict(stats, () => {
    if (successes.length === 0) {
      return ['unknown', 'no operation succeeded'];
    }
    if (longOutages.length > 0) {
      return ['unknown', 'clients were disconnected for longer than the outage limit'];
    }
    const summary = `${plural(successes.length, 'operation')} of ${pairs.length}${pairs.length < all.length ? ' sent' : ''} succeeded`;
    return [true, `${summary}, and the longest outage took ${Math.round(stats.longestOutageMs)} ms`];
  });
}

function wasSent({ completion }: Pair): boolean {
  return completion === null || !isUnsent(completion);
}

/**
 * A period with no successful operations. `operations` holds the indices of the successes
 * immediately before and after it.
 */
interface Outage {
  readonly fromNs: number;
  readonly toNs: number;
  readonly operations: readonly number[];
}

function lengthNs({ fromNs, toNs }: Outage): number {
  return toNs - fromNs;
}

/**
 * Returns all gaps between successes, from the first invocation to the end of the history. Returns
 * null if the operations have no timestamps.
 */
function findOutages(history: readonly Operation[], successes: readonly Success[]): Outage[] | null {
  const first = history.find(({ process, time }) => process !== 'nemesis' && time !== undefined);
  const last = history.findLast(({ process, time }) => process !== 'nemesis' && time !== undefined);
  if (first?.time === undefined || last?.time === undefined) {
    return null;
  }
  const outages: Outage[] = [];
  let fromNs = first.time;
  let before: readonly number[] = [];
  for (const { completion } of successes) {
    const { time, index } = completion;
    if (time === undefined) {
      continue;
    }
    outages.push({ fromNs, toNs: time, operations: [...before, index] });
    fromNs = time;
    before = [index];
  }
  outages.push({ fromNs, toNs: last.time, operations: before });
  return outages;
}

function outageAnomaly(outage: Outage, maxOutageMs: number) {
  const seconds = (ns: number): string => (ns / 1e9).toFixed(3);
  return {
    sentence: `No operation succeeded for ${Math.round(lengthNs(outage) / 1e6)} ms, from ${seconds(outage.fromNs)} s to ${seconds(outage.toNs)} s: the limit is ${maxOutageMs} ms.`,
    operations: outage.operations,
    details: { fromNs: outage.fromNs, toNs: outage.toNs },
  };
}

function unavailableAnomaly(ok: number, operations: number, minOkRate: number) {
  return {
    sentence: `${ok} of ${operations} operations succeeded, a rate of ${(ok / operations).toFixed(3)}: the minimum is ${minOkRate}.`,
    operations: [],
    details: { okShare: ok / operations },
  };
}

/**
 * Returns the success rate of the operations invoked in each time window, or null for a window with
 * no operations.
 */
function okRatesByWindow(pairs: readonly Pair[], windowNs: number): (number | null)[] {
  const counts: { operations: number; ok: number }[] = [];
  for (const pair of pairs) {
    const { time } = pair.invocation;
    if (time === undefined) {
      continue;
    }
    const window = Math.floor(time / windowNs);
    counts[window] ??= { operations: 0, ok: 0 };
    counts[window].operations++;
    if (isOk(pair)) {
      counts[window].ok++;
    }
  }
  return Array.from(counts, (count) => (count === undefined ? null : count.ok / count.operations));
}

/**
 * Measures the time to the next success from both the start and the end of a fault. Each value is
 * null if no success followed.
 */
function recoveryTimes(fault: FaultRecord, successes: readonly Success[]) {
  const { nemesis, description, injectedTime, endTime } = fault;
  return {
    nemesis,
    description,
    firstOkAfterInjectionMs: firstOkAfterMs(injectedTime, successes),
    firstOkAfterHealMs: firstOkAfterMs(endTime, successes),
  };
}

function firstOkAfterMs(fromNs: number | undefined, successes: readonly Success[]): number | null {
  if (fromNs === undefined) {
    return null;
  }
  const success = successes.find(({ invocation }) => (invocation.time ?? Number.NEGATIVE_INFINITY) >= fromNs);
  const time = success?.completion.time;
  return time === undefined ? null : (time - fromNs) / 1e6;
}
