import { formatList } from '../../base/format.ts';
import type { IntervalIndex } from '../../base/interval-index.ts';
import type { MachineLoadValue } from '../../history/event-values.ts';
import { isEvent, isEventEnd } from '../../history/events.ts';
import { type History, nemesisOperations } from '../../history/history.ts';
import { pairOperations } from '../../history/operation.ts';
import { grace, type Period } from './excuses.ts';
import { indexPeriods } from './timeline.ts';

/**
 * The longest delays, in milliseconds, that the nodes and the controller can tolerate when the
 * machine that runs the test is overloaded. Time with longer delays counts as *lost*: the system is
 * not expected to make progress in it.
 */
export interface DelayTolerance {
  readonly nodesMs: number;
  readonly controllerMs: number;
  /**
   * The delay in milliseconds above which an overloaded machine is assumed to slow the run
   * proportionally. For example, at twice this delay, half of the time counts as lost. If this is
   * not set, delays within the two limits above lose no time.
   */
  readonly slowThresholdMs?: number;
  /** Advice shown to users whose machine exceeded these limits, written as full sentences. */
  readonly remedy: string;
}

type Delays = Pick<MachineLoadValue, 'timersLateMs' | 'processorWaitMs' | 'diskWriteMs'>;

interface OverloadInterval {
  readonly beginNs: number;
  readonly endNs: number;
  readonly load: Delays;
  /**
   * The fraction of this interval, from 0 to 1, that counts as lost because the machine was
   * overloaded. It is 1 if any delay exceeded the tolerance.
   */
  readonly lost: number;
}

/**
 * Tracks the time that a run lost because the machine was overloaded. Lost time excuses a lack of
 * progress, but never a safety violation: a correct system upholds its guarantees no matter how
 * slow the machine is.
 */
export class MachineLoad {
  readonly #tolerance: DelayTolerance;
  /** The intervals during which the machine was overloaded. */
  readonly #busy: readonly OverloadInterval[];
  readonly #byTime: IntervalIndex<OverloadInterval>;

  /** Reads the `machine-load` operations from a history and ignores all others. */
  constructor(history: History, tolerance: DelayTolerance) {
    this.#tolerance = tolerance;
    const measured = pairOperations(
      nemesisOperations(history).filter((operation) => isEvent(operation, 'machine-load')),
    );
    this.#busy = measured.flatMap(({ invocation, completion }) => {
      if (completion === null || !isEventEnd(completion, 'machine-load')) {
        return [];
      }
      const load = completion.value;
      const lost = stalledFraction(load, tolerance);
      return lost === 0 ? [] : [{ beginNs: invocation.time ?? 0, endNs: completion.time ?? 0, load, lost }];
    });
    this.#byTime = indexPeriods(this.#busy);
  }

  /**
   * Returns the time that the run lost in this interval, in nanoseconds, or 0 if nothing was
   * measured.
   */
  stalledNs(fromNs = 0, untilNs = Number.POSITIVE_INFINITY): number {
    let totalNs = 0;
    for (const { beginNs, endNs, lost } of this.#byTime.overlapping(fromNs, untilNs)) {
      totalNs += lost * (Math.min(endNs, untilNs) - Math.max(beginNs, fromNs));
    }
    return totalNs;
  }

  /**
   * The periods after a stall in which a system may still be backing off, as from the elections
   * that the stall made fail. Stalls that begin within such a period extend it.
   */
  backoffs(): Period[] {
    let untilNs = 0;
    return this.#busy
      .filter(({ lost }) => lost === 1)
      .map(({ beginNs, endNs }) => {
        untilNs = Math.max(untilNs, beginNs) + (1 + grace.backoffFactor) * (endNs - beginNs);
        return { beginNs: endNs, endNs: untilNs };
      });
  }

  /**
   * Describes which resources were too slow, with measurements and advice. Returns null if none
   * were, or if nothing was measured.
   */
  describe(): string | null {
    if (this.#busy.length === 0) {
      return null;
    }

    const { nodesMs, controllerMs, slowThresholdMs = Number.POSITIVE_INFINITY, remedy } = this.#tolerance;
    const limitOf = (host: string): number => Math.min(host === 'controller' ? controllerMs : nodesMs, slowThresholdMs);
    // Describes the longest delay of one kind, if it exceeded its limit.
    const worst = (kind: keyof Delays, describe: (delay: string) => string): string[] =>
      this.#busy
        .flatMap(({ load }) => Object.entries(load[kind]))
        .filter(([host, delayMs]) => delayMs > limitOf(host))
        .sort(([, a], [, b]) => b - a)
        .slice(0, 1)
        .map(([host, delayMs]) => `${describe(`${(delayMs / 1000).toFixed(1)} s`)} (${host})`);
    const delays = [
      ...worst('timersLateMs', (delay) => `timers were up to ${delay} late`),
      ...worst('processorWaitMs', (delay) => `nodes waited for a CPU for up to ${delay}`),
      ...worst('diskWriteMs', (delay) => `small writes to the disk took up to ${delay}`),
    ];

    const seconds = Math.ceil(this.stalledNs() / 1e9);
    return `The machine was too busy for ${seconds} s of the run: ${formatList(delays)}. ${remedy}`;
  }
}

/**
 * Returns the fraction of a measurement interval, from 0 to 1, that counts as lost because the
 * machine was overloaded. It is 1 if any delay exceeds its tolerance. Otherwise, it is the share of
 * the longest delay that lies above `slowThresholdMs`, or 0 if there is no such threshold.
 */
export function stalledFraction(load: Delays, tolerance: DelayTolerance): number {
  const { nodesMs, controllerMs, slowThresholdMs = Number.POSITIVE_INFINITY } = tolerance;
  const { controller = 0, ...nodeTimers } = load.timersLateMs;
  const nodeDelays = [nodeTimers, load.processorWaitMs, load.diskWriteMs].flatMap(Object.values<number>);
  const worstMs = Math.max(controller, ...nodeDelays);
  if (controller > controllerMs || nodeDelays.some((delayMs) => delayMs > nodesMs)) {
    return 1;
  }
  return Math.max(0, 1 - slowThresholdMs / worstMs);
}
