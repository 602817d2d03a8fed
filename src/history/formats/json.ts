// `JSON.parse` and `JSON.stringify` for histories. These keep 64-bit integers exact, as bigints,
// because rounding could make two different values equal, and they limit the nesting of input.

/**
 * The maximum nesting depth for arrays and objects. No real history reaches it, and serializing
 * deeper values could overflow the stack.
 */
export const maxNestingDepth = 1000;

/** The parts of `JSON` that the compiler's library does not declare. */
const json = JSON as unknown as {
  parse(text: string, reviver: (key: string, value: unknown, context: { source: string }) => unknown): unknown;
  rawJSON(text: string): unknown;
};

/**
 * Parses JSON. Integers beyond 2^53 become bigints, so distinct integers remain distinct. Throws a
 * SyntaxError, also for JSON that is nested too deeply.
 */
export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  // A reviver makes parsing several times slower, so it is used only where it is needed.
  if (!hasLargeNumber(value, 0) && !(text.includes('.') && longTime.test(text))) {
    return value;
  }
  return json.parse(text, (key, part, { source }) => {
    if (isLarge(part) && /^-?\d+$/.test(source)) {
      return BigInt(source);
    }
    return typeof part === 'number' && part === Reflect.get(Object(value), key) && longTime.test(`"${key}":${source}`)
      ? source
      : part;
  });
}

/** A time of 18 digits or more, as `date +%s.%N` prints. It stays text, lest it be rounded. */
const longTime = /"(?:start|end|time)":\s*(?=[\d.]{19})[1-9]\d*\.\d+(?![\deE])/;

function isLarge(value: unknown): boolean {
  return typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
}

/** Visits the whole value even after a find, because it also enforces the limit of nesting. */
function hasLargeNumber(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) {
    return isLarge(value);
  }
  if (depth === maxNestingDepth) {
    throw new SyntaxError(`nested more than ${maxNestingDepth} deep`);
  }
  let found = false;
  if (Array.isArray(value)) {
    for (const part of value) {
      found = hasLargeNumber(part, depth + 1) || found;
    }
    return found;
  }
  for (const name in value) {
    found = hasLargeNumber((value as Record<string, unknown>)[name], depth + 1) || found;
  }
  return found;
}

/** A replacer for JSON.stringify, which does not support bigints. */
export function bigintReplacer(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? `${value}` : value;
}

/** Formats a value as JSON, including bigints. */
export function formatJson(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    // `JSON.stringify` throws on a bigint. Trying it first is faster than always using a replacer.
    return JSON.stringify(value, (_, part) => (typeof part === 'bigint' ? json.rawJSON(`${part}`) : part));
  }
}
