import { binarySearch } from '../../base/binary-search.ts';
import { formatCount } from '../../base/format.ts';
import { episodesOf, eventsOf } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import { isServed, traitsOf } from '../../history/operation-traits.ts';
import type { Period } from './excuses.ts';
import type { MachineLoad } from './machine.ts';
import { healthyWindows, loadPauses, timeUnderLoad, withoutPeriods } from './timeline.ts';

/**
 * The rate is measured only over periods in which at least this many operations are expected.
 * Operations start at random times, so a smaller count may be halved by chance.
 */
const minExpectedOperations = 50;
/**
 * If the machine was overloaded for more than this fraction of the time, the warning does not
 * suggest more clients, which would only add to the load.
 */
const maxOverloadedShare = 0.1;

/** Returns a warning if clients started less than half of `rate` operations per second. */
export function missedRateWarnings(history: History, rate: number, machine: MachineLoad): readonly string[] {
  const startsNs = Iterator.from(history)
    .filter(({ type, process }) => type === 'invoke' && process !== 'nemesis')
    .map(({ time = 0 }) => time)
    .toArray();
  const startsBefore = (timeNs: number) => binarySearch(0, startsNs.length, (i) => startsNs[i]! >= timeNs);
  const restricted = [...loadPauses(history), ...hardCasePeriods(history)];
  const rateIn = (whole: readonly Period[]): number | null => {
    const periods = withoutPeriods(whole, restricted);
    const seconds = totalNs(periods) / 1e9;
    const count = periods.reduce((sum, { beginNs, endNs }) => sum + startsBefore(endNs) - startsBefore(beginNs), 0);
    return seconds * rate < minExpectedOperations ? null : count / seconds;
  };

  const load = timeUnderLoad(history);
  const actual = rateIn([load]);
  if (actual === null || actual >= rate / 2) {
    return [];
  }
  // Faults are meant to block clients, so it is enough to reach the rate between them.
  const faultless = healthyWindows(history, 0).filter(({ faults }) => faults.length === 0);
  const betweenFaults = rateIn(faultless);
  if (betweenFaults !== null && betweenFaults >= rate / 2) {
    return [];
  }
  const wasBusy = machine.stalledNs(load.beginNs, load.endNs) > maxOverloadedShare * (load.endNs - load.beginNs);
  const remedy = wasBusy ? ' on a busy machine: reduce its load' : ': raise --concurrency';
  // Clients back off from a node that fails, so no option raises the rate while requests fail.
  const measured = withoutPeriods(faultless, restricted);
  const wasFailing = totalNs(withoutPeriods(measured, failingPeriods(history))) < totalNs(measured) / 2;
  const cause = wasFailing ? ', and requests failed or timed out most of the time' : `${remedy}, or lower --rate`;
  const advice = betweenFaults === null ? ', with little time between faults' : cause;
  const made = actual < 10 ? actual.toFixed(1) : formatCount(Math.round(actual));
  return [`clients made only ${made} of ${formatCount(rate)} operations per second${advice}`];
}

function totalNs(periods: readonly Period[]): number {
  return periods.reduce((sum, { beginNs, endNs }) => sum + endNs - beginNs, 0);
}

/** Returns the gaps between served requests in which some request ended without being served. */
function failingPeriods(history: History): Period[] {
  const traits = traitsOf(history);
  const periods: Period[] = [];
  let beginNs = 0;
  let hasFailed = false;
  for (const operation of Iterator.from(history).filter(
    ({ type, process }) => type !== 'invoke' && process !== 'nemesis',
  )) {
    const { time = 0 } = operation;
    if (!isServed(traits.outcomeOf(operation))) {
      hasFailed = true;
      continue;
    }
    if (hasFailed) {
      periods.push({ beginNs, endNs: time });
    }
    beginNs = time;
    hasFailed = false;
  }
  return hasFailed ? [...periods, { beginNs, endNs: Number.POSITIVE_INFINITY }] : periods;
}

/**
 * Returns the periods in which hard cases (aimed sequences of faults) ran. They do not count
 * towards the rate, because a case restricts what clients may send.
 */
function hardCasePeriods(history: History): Period[] {
  const ends = eventsOf(history, 'episode');
  return episodesOf(history).flatMap(({ time = 0, episode }, index) =>
    episode.steps.some(({ kind }) => kind === 'hard-case')
      ? { beginNs: time, endNs: ends[index]?.time ?? Number.POSITIVE_INFINITY }
      : [],
  );
}
