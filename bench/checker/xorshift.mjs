/**
 * Returns a xorshift32 generator of numbers in [0, 1). The published figures of other checkers are
 * for histories drawn with it.
 */
export function xorshift(seed) {
  let state = (seed * 2654435761) >>> 0 || 1;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
}
