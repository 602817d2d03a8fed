/**
 * Uses binary search to find the smallest integer in [low, high] for which `has` is true. `has` must be true for `high`, and once it is true it must
 * stay true for all larger integers.
 */
export function smallest(low: number, high: number, has: (number: number) => boolean): number {
  let [from, to] = [low, high];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (has(middle)) to = middle;
    else from = middle + 1;
  }
  return to;
}
