/**
 * Returns the same value with the other type: "5" for 5, and 5 for "5". Clients often confuse
 * numbers with numeric strings. Returns undefined for any other value.
 */
export function swapNumericType(value: unknown): string | number | undefined {
  if (typeof value === 'number') {
    return `${value}`;
  }
  return typeof value === 'string' && `${Number(value)}` === value ? Number(value) : undefined;
}
