// Type guards for values that come from outside. Anything with a structure is validated with
// valibot instead. The Raft library and the built-in node import this file, and must not depend on
// valibot, so this file must not import it.

/** A JSON value that is neither an object nor an array. */
export type Scalar = string | number | boolean | null;

export type Fields = Readonly<Record<string, unknown>>;

/** Whether the value is an object other than an array. */
export function isRecord(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns the value as a record of fields, or an empty record if it is not an object. */
export function recordOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}

/**
 * Returns `record[name]`, but ignores inherited properties. Use it for names that users choose,
 * because a name such as `constructor` would otherwise be found in every object.
 */
export function ownValue<Value>(record: Readonly<Record<string, Value>>, name: string): Value | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined;
}

/** Parses a line of JSON. Returns null if it is malformed. */
export function tryParseJson(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}

export function isText(value: unknown): value is string {
  return typeof value === 'string';
}

export function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every(isText);
}

export function isNumber(value: unknown): value is number {
  return Number.isFinite(value);
}

export function isNumbers(value: unknown): value is readonly number[] {
  return Array.isArray(value) && value.every(isNumber);
}

export function isBoolean(value: unknown): value is boolean {
  return typeof value === 'boolean';
}

/** Describes an unexpected value for an error message. */
export function foundText(value: unknown): string {
  if (typeof value === 'function') {
    return 'a function';
  }
  if (isRecord(value) && typeof value['then'] === 'function') {
    return 'a promise';
  }
  if (typeof value === 'number' || typeof value === 'bigint') {
    return String(value);
  }
  return (JSON.stringify(value) ?? String(value)).slice(0, 80);
}

/**
 * Unwraps a module's default export, also from `module.exports = value` and
 * `exports.default = value`.
 */
export function defaultExportOf(exports: unknown): unknown {
  const inner = isRecord(exports) && Object.hasOwn(exports, 'default') ? exports['default'] : exports;
  return inner === exports ? exports : defaultExportOf(inner);
}
