/**
 * Uses binary search to find the smallest integer in [low, high] for which `predicate` is true.
 * `predicate` must be true for `high`, and once it is true it must stay true for all larger
 * integers.
 */
export function binarySearch(low: number, high: number, predicate: (number: number) => boolean): number {
  let from = low;
  let to = high;
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (predicate(middle)) {
      to = middle;
    } else {
      from = middle + 1;
    }
  }
  return to;
}
