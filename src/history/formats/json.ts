/** The maximum nesting depth for arrays and objects. No real history reaches it, and serializing deeper values could overflow the stack. */
export const deepestNesting = 1000;

/** Thrown for valid JSON that is nested too deeply. */
export class TooDeep extends Error {
  override readonly name = 'TooDeep';
  /** The one-based column at which the nesting limit is exceeded. */
  readonly column: number;

  constructor(column: number) {
    super(`nested more than ${deepestNesting} deep`);
    this.column = column;
  }
}

/** Parses JSON. Integers beyond 2^53 become bigints, so distinct integers remain distinct. Throws a SyntaxError or TooDeep. */
export function parseJson(text: string): unknown {
  if (text.length > deepestNesting) checkDepth(text);
  const value: unknown = JSON.parse(text);
  if (!hasManyDigits(text)) return value;
  const longs = markLongs(text);
  return longs === null ? value : JSON.parse(longs.text, (_, part) => unmarked(part, longs.mark));
}

/** The minimum number of digits in an integer beyond 2^53. */
const manyDigits = 16;

/**
 * Whether the text contains at least 16 consecutive digits. For speed, only every 16th character is checked first, since any such sequence must
 * include one of those characters.
 */
function hasManyDigits(text: string): boolean {
  for (let at = manyDigits - 1; at < text.length; at += manyDigits) {
    if (!isDigit(text, at)) continue;
    let [first, end] = [at, at + 1];
    while (isDigit(text, first - 1)) first--;
    while (isDigit(text, end)) end++;
    if (end - first >= manyDigits) return true;
  }
  return false;
}

function isDigit(text: string, at: number): boolean {
  const code = text.charCodeAt(at);
  return code >= 0x30 && code <= 0x39;
}

/** A replacer for JSON.stringify, which does not support bigints. */
export function withoutBigints(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? `${value}` : value;
}

function checkDepth(text: string): void {
  if (!hasMoreThan(text, deepestNesting)) return;
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') at = endOfString(text, at);
    else if (character === '[' || character === '{') {
      depth++;
      if (depth > deepestNesting) throw new TooDeep(at + 1);
    } else if (character === ']' || character === '}') depth--;
  }
}

/** Whether the text has more than `count` opening brackets. Text with fewer cannot be nested too deeply, so most inputs skip the full check. */
function hasMoreThan(text: string, count: number): boolean {
  let found = 0;
  for (const bracket of '[{') {
    for (let at = text.indexOf(bracket); at >= 0 && found <= count; at = text.indexOf(bracket, at + 1)) found++;
  }
  return found > count;
}

/** The offset of the closing quote for the string that begins at `start`. */
function endOfString(text: string, start: number): number {
  for (let at = start + 1; at < text.length; at++) {
    if (text[at] === '"') return at;
    if (text[at] === '\\') at++;
  }
  return text.length;
}

/**
 * Replaces each integer beyond 2^53 in JSON text with a string such as `"#9007199254740993"`, so that `JSON.parse` does not round it. The prefix,
 * returned as `mark`, starts no other string in the text. Returns null if there are no such integers.
 */
function markLongs(text: string): { readonly text: string; readonly mark: string } | null {
  let mark = '#';
  while (text.includes(`"${mark}`)) mark += '#';
  let found = false;
  const marked = text.replace(stringsAndLongs, (token, digits: string | undefined) => {
    if (digits === undefined || Number.isSafeInteger(Number(digits))) return token;
    found = true;
    return `"${mark}${digits}"`;
  });
  return found ? { text: marked, mark } : null;
}

/** Matches integers with 16 or more digits. Also matches strings, so that their contents are skipped. */
const stringsAndLongs = /"(?:[^"\\]|\\.)*"|(?<![\d.eE+-])(-?\d{16,})(?![\d.eE])/g;

function unmarked(value: unknown, mark: string): unknown {
  if (typeof value !== 'string' || !value.startsWith(mark)) return value;
  const digits = value.slice(mark.length);
  return BigInt(digits);
}

/** Formats a value as JSON, including bigints. */
export function formatJson(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch (thrown) {
    // `JSON.stringify` throws a TypeError on a bigint. Trying it first is faster than scanning every value for bigints.
    if (thrown instanceof TypeError) return exactJson(value);
    throw thrown;
  }
}

function exactJson(value: unknown): string {
  if (typeof value === 'bigint') return value.toString();
  if (Array.isArray(value)) return `[${value.map(exactJson).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null';
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${exactJson(field)}`).join(',')}}`;
}
