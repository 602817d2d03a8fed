/**
 * Returns the `q`-quantile of an ascending array using the nearest-rank method, or null if the
 * array is empty.
 */
export function quantile(sorted: ArrayLike<number>, q: number): number | null {
  return sorted[Math.max(0, Math.ceil(q * sorted.length) - 1)] ?? null;
}

/** Returns the usual quantiles of an ascending array, or null if it is empty. */
export function quantilesOf(sorted: ArrayLike<number>): Record<'p50' | 'p95' | 'p99' | 'max', number> | null {
  const at = (q: number): number => quantile(sorted, q)!;
  return sorted.length === 0 ? null : { p50: at(0.5), p95: at(0.95), p99: at(0.99), max: at(1) };
}

export function sumOf<Item>(items: Iterable<Item>, amountOf: (item: Item) => number): number {
  let sum = 0;
  for (const item of items) {
    sum += amountOf(item);
  }
  return sum;
}
