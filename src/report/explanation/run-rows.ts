// Chooses what the report's diagram of the whole run shows. Rows have two *levels*, which are
// limited separately: *routine* rows are ordinary traffic, such as heartbeats, and all others are
// *important*.

import { eventsOf } from '../../history/events.ts';
import type { Pair } from '../../history/operation.ts';
import type { AnomalyFocus, DiagramRow } from '../../system/explanation.ts';
import type { RunData } from '../input.ts';
import { pack } from '../pack.ts';
import { distanceFrom } from '../rows/embed.ts';
import { listedFaults } from '../timeline/timeline.ts';
import { isRoutine, type RunRows } from './diagram-data.ts';
import { requestRow, responseRow } from './operations.ts';

/** The maximum number of important rows, and of routine rows, that the page holds. */
const maxRowsPerLevel = 10_000;
/**
 * The diagram's data may take `perSecond` bytes for each second of a run, within `min` and `max`.
 */
const budgetBytes = { perSecond: 6000, min: 240_000, max: 900_000 };

/**
 * Samples the rows of a whole run. If they do not all fit, it keeps those nearest to a fault's
 * start or end, a crash or an anomaly.
 */
export class RowSampler {
  readonly #focus: AnomalyFocus;
  readonly #momentsNs: readonly number[];
  readonly #distanceNs: (timeNs: number) => number;
  readonly #maxBytes: number;
  readonly #important = new NearestRows();
  readonly #routine = new NearestRows();

  constructor({ results, operations }: RunData, focus: AnomalyFocus) {
    this.#focus = focus;
    const momentsNs = [
      ...listedFaults(results)
        .map((index) => results.faults[index]!)
        .flatMap(({ startTime, stopTime }) => [startTime, stopTime]),
      ...eventsOf(operations, 'node-crash').map(({ time }) => time),
      ...focus.operations.map(({ invocation, completion }) => (completion ?? invocation).time),
    ].filter((timeNs) => timeNs !== undefined);
    this.#momentsNs = momentsNs.length === 0 ? [0] : momentsNs.sort((a, b) => a - b);
    this.#distanceNs = distanceFrom(this.#momentsNs);

    const seconds = (operations.at(-1)?.time ?? 0) / 1e9;
    this.#maxBytes = Math.min(budgetBytes.max, Math.max(budgetBytes.min, seconds * budgetBytes.perSecond));
  }

  add(rows: readonly DiagramRow[]): void {
    for (const row of rows) {
      const level = isRoutine(row) ? this.#routine : this.#important;
      level.add(row, this.#distanceNs(row.timeNs));
    }
  }

  /**
   * Adds the clients' requests and responses. Skips the operations that an anomaly cites as
   * evidence, because their rows have already been made for its explanation.
   */
  addOperations(pairs: readonly Pair[]): void {
    const isNear = (timeNs = 0): boolean => this.#distanceNs(timeNs) < this.#routine.radiusNs;
    for (const pair of pairs) {
      const { invocation, completion } = pair;
      if (invocation.process === 'nemesis' || this.#focus.cited.has(invocation.index)) {
        continue;
      }
      const request = isNear(invocation.time) ? requestRow(pair, this.#focus) : null;
      if (request !== null) {
        this.add([request]);
      }
      if (completion !== null && isNear(completion.time)) {
        this.add([responseRow(pair, this.#focus)]);
      }
    }
  }

  /**
   * Returns as many rows as fit in the size budget, compressed. `usedBytes` is the part of the
   * budget that the anomalies' explanations take.
   */
  finish(usedBytes: number): Pick<RunRows, 'packed' | 'momentsNs' | 'radiusNs'> {
    const maxBytes = Math.max(budgetBytes.min / 10, this.#maxBytes - usedBytes);
    const levels = [this.#important, this.#routine];
    let limit = maxRowsPerLevel;
    for (;;) {
      const rows = levels.flatMap((level) => level.keep(limit));
      const packed = packRows(rows.sort((a, b) => a.timeNs - b.timeNs));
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
 * Holds every row that is less than `radiusNs` away from a fault, a crash or an anomaly. Shrinks
 * that radius to bound the number of rows.
 */
class NearestRows {
  radiusNs = Number.POSITIVE_INFINITY;
  #entries: { readonly row: DiagramRow; readonly distanceNs: number }[] = [];

  add(row: DiagramRow, distanceNs: number): void {
    if (distanceNs < this.radiusNs) {
      this.#entries.push({ row, distanceNs });
    }
    if (this.#entries.length >= 2 * maxRowsPerLevel) {
      this.keep(maxRowsPerLevel);
    }
  }

  /** The radius, or null if no row has been dropped. */
  get finiteRadiusNs(): number | null {
    return Number.isFinite(this.radiusNs) ? this.radiusNs : null;
  }

  /** Shrinks the radius until at most `limit` rows remain, and returns those. */
  keep(limit: number): DiagramRow[] {
    const distancesNs = Float64Array.from(this.#entries, ({ distanceNs }) => distanceNs).sort();
    this.radiusNs = distancesNs[limit] ?? this.radiusNs;
    this.#entries = this.#entries.filter(({ distanceNs }) => distanceNs < this.radiusNs);
    return this.#entries.map(({ row }) => row);
  }
}

/**
 * Compresses rows for the page. Messages repeat so much that this makes room for about ten times
 * as many.
 */
export function packRows(rows: readonly DiagramRow[]): string {
  const shown = rows.map(({ isCited, write, ...row }) => row);
  return pack(shown);
}
