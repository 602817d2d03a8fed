import type { RunRecord } from '../many/record.ts';

/** Measures the time during which at least one run was in progress. */
export class BusyTime {
  readonly #startsMs: number[] = [];
  readonly #endsMs: number[] = [];

  add({ startedAt, seconds }: Pick<RunRecord, 'startedAt' | 'seconds'>): void {
    const startMs = Date.parse(startedAt);
    this.#startsMs.push(startMs);
    this.#endsMs.push(startMs + Math.max(0, seconds * 1000));
  }

  totalMs(): number {
    // Pairing the nth start with the nth end changes the intervals, but not their union.
    const startsMs = Float64Array.from(this.#startsMs).sort();
    const endsMs = Float64Array.from(this.#endsMs).sort();
    return endsMs.reduce((sum, endMs, index) => sum + endMs - Math.max(startsMs[index]!, endsMs[index - 1] ?? 0), 0);
  }
}
