/** A version that the database assigned to a write: either a revision or a timestamp, which may have a fractional part. */
export interface StatedVersion {
  readonly text: string;
  readonly whole: bigint;
  readonly fraction: string;
}

/**
 * Parses a version reported by the database. Returns null unless it is a non-negative number. Long versions can be passed as strings, because a
 * JavaScript number would lose precision.
 */
export function toStatedVersion(raw: unknown): StatedVersion | null {
  if (typeof raw === 'object') return null;
  const text = String(raw);
  const [, whole, fraction = ''] = /^(\d+)(?:\.(\d+))?$/.exec(text) ?? [];
  return whole === undefined ? null : { text, whole: BigInt(whole), fraction: fraction.replace(/0+$/, '') };
}

/** Compares two versions. The result is negative if `a` is earlier, and 0 if they are equal. */
export function compareStated(a: StatedVersion, b: StatedVersion): number {
  if (a.whole !== b.whole) return a.whole < b.whole ? -1 : 1;
  return a.fraction === b.fraction ? 0 : a.fraction < b.fraction ? -1 : 1;
}
