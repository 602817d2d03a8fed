// Decides small histories of rows by trying every execution. It shares no code with the checker.

export type Step = readonly unknown[];
export type Rows = ReadonlyMap<unknown, unknown>;
export type Level = 'serializable' | 'snapshot-isolation' | 'read-committed';

export interface Attempt {
  readonly type: 'ok' | 'fail' | 'info';
  readonly steps: readonly Step[];
}

export function isMatch(predicate: unknown, key: unknown, value: unknown): boolean {
  const { remainder: [divisor, remainder] = [1, 0], ...on } = predicate as {
    key?: unknown;
    value?: unknown;
    remainder?: [number, number];
  };
  const meets = (condition: unknown, operand: number) =>
    Array.isArray(condition)
      ? operand >= condition[0] && operand < condition[1]
      : condition === undefined || condition === operand;
  const isInRanges = meets(on.key, key as number) && meets(on.value, value as number);
  return value !== null && isInRanges && (value as number) % divisor === remainder;
}

/** A deleted row has the value null. */
export function writesOf(steps: readonly Step[]): Rows {
  const writes = steps.filter(([f, , value]) => f === 'w' || f === 'insert' || (f === 'delete' && value !== false));
  return new Map(writes.map(([f, key, value]) => [key, f === 'delete' ? null : value]));
}

export function isAllowed(attempts: readonly Attempt[], initial: Rows, level: Level): boolean {
  const keys = [...new Set([...initial.keys(), ...attempts.flatMap(({ steps }) => [...writesOf(steps).keys()])])];

  /** Whether each read can return its result, if each row may be that of any of the `states`. */
  const explains = ({ type, steps }: Attempt, states: readonly Rows[]): boolean =>
    type === 'info' ||
    steps.every(([f, subject, result], i) => {
      const own = writesOf(steps.slice(0, i));
      const valuesOf = (key: unknown) =>
        own.has(key) ? [own.get(key)] : states.map((state) => state.get(key) ?? null);
      const mayMatch = (key: unknown, outcome: boolean) =>
        valuesOf(key).some((value) => isMatch(subject, key, value) === outcome);
      if (f === 'count') {
        const fewest = keys.filter((key) => !mayMatch(key, false)).length;
        return fewest <= Number(result) && Number(result) <= keys.filter((key) => mayMatch(key, true)).length;
      }
      if (f === 'rp') {
        const rows = new Map(result as [unknown, unknown][]);
        return keys.every((key) => (rows.has(key) ? valuesOf(key).includes(rows.get(key)) : mayMatch(key, false)));
      }
      if (f === 'delete') {
        return result !== false || valuesOf(subject).includes(null);
      }
      return f !== 'r' || valuesOf(subject).includes(result);
    });

  const mayCommit = (attempt: Attempt, states: readonly Rows[], commits: readonly Rows[]): boolean => {
    if (level !== 'snapshot-isolation') {
      return explains(attempt, level === 'serializable' ? states.slice(-1) : states);
    }
    const writes = writesOf(attempt.steps);
    return states.some(
      (snapshot, i) =>
        commits.slice(i).every((other) => new Set(other.keys()).isDisjointFrom(writes)) &&
        explains(attempt, [snapshot]),
    );
  };

  const search = (remaining: readonly Attempt[], states: readonly Rows[], commits: readonly Rows[]): boolean =>
    remaining.every(({ type }) => type !== 'ok') ||
    remaining.some((attempt, i) => {
      const writes = writesOf(attempt.steps);
      return (
        attempt.type !== 'fail' &&
        mayCommit(attempt, states, commits) &&
        search(remaining.toSpliced(i, 1), [...states, new Map([...states.at(-1)!, ...writes])], [...commits, writes])
      );
    });
  return search(attempts, [initial], []);
}
