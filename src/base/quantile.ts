/**
 * Returns the `q`-quantile of an ascending array using the nearest-rank method, or null if the
 * array is empty.
 */
export function quantile(sorted: ArrayLike<number>, q: number): number | null {
  return sorted[Math.max(0, Math.ceil(q * sorted.length) - 1)] ?? null;
}
