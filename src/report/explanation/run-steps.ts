// Chooses what the report's diagram of the whole run shows. A *step* is one item in that diagram,
// such as a message or an election. Steps have two *levels*, which are limited separately:
// *routine* steps are ordinary traffic, such as heartbeats, and all others are *important*.
//
// The *focus* holds the operations that the report's anomalies are about.

import { gzipSync } from 'node:zlib';
import { eventsOf } from '../../history/events.ts';
import type { Pair } from '../../history/operation.ts';
import type { AnomalyFocus, ExplanationStep } from '../../system/explanation.ts';
import type { RunData } from '../input.ts';
import { distanceFrom } from '../rows/embed.ts';
import { isRoutine, type RunSteps } from './diagram-data.ts';
import { requestStep, responseStep } from './operations.ts';

/** The maximum number of important steps, and of routine steps, that the page holds. */
const maxStepsPerLevel = 10_000;
/**
 * The diagram's data may take `perSecond` bytes for each second of a run, within `min` and `max`.
 */
const budgetBytes = { perSecond: 6000, min: 240_000, max: 900_000 };

/**
 * Samples the steps of a whole run. If they do not all fit, it keeps those nearest to a fault's
 * start or end, a crash or an anomaly.
 */
export class StepSampler {
  readonly #focus: AnomalyFocus;
  readonly #momentsNs: readonly number[];
  readonly #distanceNs: (timeNs: number) => number;
  readonly #maxBytes: number;
  readonly #important = new NearestSteps();
  readonly #routine = new NearestSteps();

  constructor({ results, operations }: RunData, focus: AnomalyFocus) {
    this.#focus = focus;
    const momentsNs = [
      ...results.faults.flatMap(({ startTime, stopTime }) => [startTime, stopTime]),
      ...eventsOf(operations, 'node-crash').map(({ time }) => time),
      ...focus.operations.map(({ invocation, completion }) => (completion ?? invocation).time),
    ].filter((timeNs) => timeNs !== undefined);
    this.#momentsNs = momentsNs.length === 0 ? [0] : momentsNs.sort((a, b) => a - b);
    this.#distanceNs = distanceFrom(this.#momentsNs);

    const seconds = (operations.at(-1)?.time ?? 0) / 1e9;
    this.#maxBytes = Math.min(budgetBytes.max, Math.max(budgetBytes.min, seconds * budgetBytes.perSecond));
  }

  add(steps: readonly ExplanationStep[]): void {
    for (const step of steps) {
      const level = isRoutine(step) ? this.#routine : this.#important;
      level.add(step, this.#distanceNs(step.timeNs));
    }
  }

  /**
   * Adds the clients' requests and responses. Skips the operations that an anomaly cites as
   * evidence, because their steps have already been made for its explanation.
   */
  addOperations(pairs: readonly Pair[]): void {
    const isNear = (timeNs = 0): boolean => this.#distanceNs(timeNs) < this.#routine.radiusNs;
    for (const pair of pairs) {
      const { invocation, completion } = pair;
      if (invocation.process === 'nemesis' || this.#focus.cited.has(invocation.index)) {
        continue;
      }
      const request = isNear(invocation.time) ? requestStep(pair, this.#focus) : null;
      if (request !== null) {
        this.add([request]);
      }
      if (completion !== null && isNear(completion.time)) {
        this.add([responseStep(pair, this.#focus)]);
      }
    }
  }

  /**
   * Returns as many steps as fit in the size budget, compressed. `usedBytes` is the part of the
   * budget that the anomalies' explanations take.
   */
  finish(usedBytes: number): Pick<RunSteps, 'packed' | 'momentsNs' | 'radiusNs'> {
    const maxBytes = Math.max(budgetBytes.min / 10, this.#maxBytes - usedBytes);
    const levels = [this.#important, this.#routine];
    let limit = maxStepsPerLevel;
    for (;;) {
      const steps = levels.flatMap((level) => level.keep(limit));
      const packed = packSteps(steps.sort((a, b) => a.timeNs - b.timeNs));
      if (packed.length <= maxBytes) {
        const radiusNs = { important: this.#important.finiteRadiusNs, routine: this.#routine.finiteRadiusNs };
        return { packed, momentsNs: this.#momentsNs, radiusNs };
      }
      // The compressed size cannot be predicted, so aim a little low, and try again.
      limit = Math.floor((0.85 * limit * maxBytes) / packed.length);
    }
  }
}

/**
 * Holds every step that is less than `radiusNs` away from a fault, a crash or an anomaly. Shrinks
 * that radius to bound the number of steps.
 */
class NearestSteps {
  radiusNs = Number.POSITIVE_INFINITY;
  #entries: { readonly step: ExplanationStep; readonly distanceNs: number }[] = [];

  add(step: ExplanationStep, distanceNs: number): void {
    if (distanceNs < this.radiusNs) {
      this.#entries.push({ step, distanceNs });
    }
    if (this.#entries.length >= 2 * maxStepsPerLevel) {
      this.keep(maxStepsPerLevel);
    }
  }

  /** The radius, or null if no step has been dropped. */
  get finiteRadiusNs(): number | null {
    return Number.isFinite(this.radiusNs) ? this.radiusNs : null;
  }

  /** Shrinks the radius until at most `limit` steps remain, and returns those. */
  keep(limit: number): ExplanationStep[] {
    const distancesNs = Float64Array.from(this.#entries, ({ distanceNs }) => distanceNs).sort();
    this.radiusNs = distancesNs[limit] ?? this.radiusNs;
    this.#entries = this.#entries.filter(({ distanceNs }) => distanceNs < this.radiusNs);
    return this.#entries.map(({ step }) => step);
  }
}

/**
 * Compresses steps for the page. Messages repeat so much that this makes room for about ten times
 * as many.
 */
export function packSteps(steps: readonly ExplanationStep[]): string {
  const shown = steps.map(({ isCited, ...step }) => step);
  return gzipSync(JSON.stringify(shown), { level: 4 }).toString('base64');
}
