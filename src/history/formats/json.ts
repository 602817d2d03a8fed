// `JSON.parse` and `JSON.stringify` for histories. These keep 64-bit integers exact, as bigints,
// because rounding could make two different values equal, and they limit the nesting of input.

/**
 * The maximum nesting depth for arrays and objects. No real history reaches it, and serializing
 * deeper values could overflow the stack.
 */
export const maxNestingDepth = 1000;

const quote = 0x22;
const backslash = 0x5c;

/** Thrown for valid JSON that is nested too deeply. */
export class NestingDepthError extends Error {
  override readonly name = 'NestingDepthError';
  /** The one-based column at which the nesting limit is exceeded. */
  readonly column: number;

  constructor(column: number) {
    super(`nested more than ${maxNestingDepth} deep`);
    this.column = column;
  }
}

/**
 * Parses JSON. Integers beyond 2^53 become bigints, so distinct integers remain distinct. Throws a
 * SyntaxError or NestingDepthError.
 */
export function parseJson(text: string): unknown {
  if (text.length > maxNestingDepth) {
    checkDepth(text);
  }
  const value: unknown = JSON.parse(text);
  if (!mayContainBigint(text)) {
    return value;
  }
  const quoted = quoteBigints(text);
  return quoted === null ? value : JSON.parse(quoted.text, (_, part) => reviveBigint(part, quoted.mark));
}

/** The minimum number of digits in an integer beyond 2^53. */
const minBigintDigits = 16;

/**
 * Whether the text contains at least 16 consecutive digits. For speed, only every 16th character is
 * checked first, since any such sequence must include one of those characters.
 */
function mayContainBigint(text: string): boolean {
  for (let offset = minBigintDigits - 1; offset < text.length; offset += minBigintDigits) {
    if (!isDigit(text, offset)) {
      continue;
    }
    let first = offset;
    let end = offset + 1;
    while (isDigit(text, first - 1)) {
      first--;
    }
    while (isDigit(text, end)) {
      end++;
    }
    if (end - first >= minBigintDigits) {
      return true;
    }
  }
  return false;
}

function isDigit(text: string, offset: number): boolean {
  const code = text.charCodeAt(offset);
  return code >= 0x30 && code <= 0x39;
}

/** A replacer for JSON.stringify, which does not support bigints. */
export function bigintReplacer(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? `${value}` : value;
}

function checkDepth(text: string): void {
  if (!hasMoreBracketsThan(text, maxNestingDepth)) {
    return;
  }
  let depth = 0;
  for (let offset = 0; offset < text.length; offset++) {
    const character = text[offset];
    if (character === '"') {
      offset = endOfString(text, offset + 1);
    } else if (character === '[' || character === '{') {
      depth++;
      if (depth > maxNestingDepth) {
        throw new NestingDepthError(offset + 1);
      }
    } else if (character === ']' || character === '}') {
      depth--;
    }
  }
}

/**
 * Whether the text has more than `count` opening brackets. Text with fewer cannot be nested too
 * deeply, so most inputs skip the full check.
 */
function hasMoreBracketsThan(text: string, count: number): boolean {
  let found = 0;
  for (const bracket of '[{') {
    let offset = text.indexOf(bracket);
    while (offset >= 0 && found <= count) {
      found++;
      offset = text.indexOf(bracket, offset + 1);
    }
  }
  return found > count;
}

/**
 * The offset of the closing quote of a string whose contents begin at `start`, or the length of the
 * text if there is none.
 */
export function endOfString(text: string, start: number): number {
  for (let offset = start; offset < text.length; offset++) {
    const code = text.charCodeAt(offset);
    if (code === quote) {
      return offset;
    }
    if (code === backslash) {
      offset++;
    }
  }
  return text.length;
}

/**
 * Replaces each integer beyond 2^53 in JSON text with a string such as `"#9007199254740993"`, so
 * that `JSON.parse` does not round it. The prefix, returned as `mark`, starts no other string in
 * the text. Returns null if there are no such integers.
 */
function quoteBigints(text: string): { readonly text: string; readonly mark: string } | null {
  let mark = '#';
  while (text.includes(`"${mark}`)) {
    mark += '#';
  }
  let found = false;
  const marked = text.replace(stringOrBigintPattern, (token, digits: string | undefined) => {
    if (digits === undefined || Number.isSafeInteger(Number(digits))) {
      return token;
    }
    found = true;
    return `"${mark}${digits}"`;
  });
  return found ? { text: marked, mark } : null;
}

/**
 * Matches integers with 16 or more digits. Also matches strings, so that their contents are
 * skipped.
 */
const stringOrBigintPattern = /"(?:[^"\\]|\\.)*"|(?<![\d.eE+-])(-?\d{16,})(?![\d.eE])/g;

function reviveBigint(value: unknown, mark: string): unknown {
  if (typeof value !== 'string' || !value.startsWith(mark)) {
    return value;
  }
  return BigInt(value.slice(mark.length));
}

/** Formats a value as JSON, including bigints. */
export function formatJson(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch (thrown) {
    // `JSON.stringify` throws a TypeError on a bigint. Trying it first is faster than scanning
    // every value for bigints.
    if (thrown instanceof TypeError) {
      return stringifyWithBigints(value);
    }
    throw thrown;
  }
}

function stringifyWithBigints(value: unknown): string {
  if (typeof value === 'bigint') {
    return value.toString();
  }
  if (Array.isArray(value)) {
    return `[${value.map(stringifyWithBigints).join(',')}]`;
  }
  if (typeof value !== 'object' || value === null) {
    return JSON.stringify(value) ?? 'null';
  }
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  const members = fields.map(([name, field]) => `${JSON.stringify(name)}:${stringifyWithBigints(field)}`);
  return `{${members.join(',')}}`;
}
