/** Returns roughly `maxTicks` evenly spaced round numbers between `from` and `to`. */
export function linearTicks(from: number, to: number, maxTicks: number): number[] {
  const rough = (to - from) / Math.max(2, maxTicks);
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10) * power;
  const ticks: number[] = [];
  for (let i = Math.ceil(from / step); i * step <= to; i++) {
    ticks.push(Number((i * step).toPrecision(10)));
  }
  return ticks;
}

/** The range of a logarithmic axis that fits all values with some margin. */
export function logarithmicRange(values: readonly (number | null)[]): readonly [min: number, max: number] {
  let low = Number.POSITIVE_INFINITY;
  let high = 0;
  for (const value of values) {
    // A logarithmic axis cannot show zero or negative values.
    if (value !== null && value > 0) {
      low = Math.min(low, value);
      high = Math.max(high, value);
    }
  }
  return high === 0 ? [1, 1000] : [low / 1.8, high * 2.5];
}

/** Returns ticks at powers of ten, plus 2 and 5 times each power if the range is narrow. */
export function logarithmicTicks(min: number, max: number): number[] {
  const factors = max / min > 60 ? [1] : [1, 2, 5];
  const ticks: number[] = [];
  for (let power = Math.floor(Math.log10(min)); power <= Math.log10(max); power++) {
    for (const factor of factors) {
      ticks.push(Number((factor * 10 ** power).toPrecision(1)));
    }
  }
  return ticks.filter((tick) => tick >= min && tick <= max);
}
