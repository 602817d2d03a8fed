/**
 * Checks whether an external value, such as a document, an option or a user module, has the
 * expected type.
 */
export type ValueCheck = (value: unknown) => boolean;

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
 * Looks up a name that users choose, which may be one that every object inherits, such as
 * `constructor`.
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

export function isListOf(check: ValueCheck): ValueCheck {
  return (value) => Array.isArray(value) && value.every((item) => check(item));
}

export function isRecordOf(check: ValueCheck): ValueCheck {
  return (value) => isRecord(value) && Object.values(value).every((item) => check(item));
}

/** Whether the value is an array of two numbers. */
export function isPair(value: unknown): boolean {
  return Array.isArray(value) && value.length === 2 && value.every(isNumber);
}

/** A type check for each field of an object, keyed by field name. */
export type FieldChecks = Readonly<Record<string, ValueCheck>>;

export function isRecordWith(checks: FieldChecks): ValueCheck {
  const fields = Object.entries(checks);
  return (value) => isRecord(value) && fields.every(([name, is]) => is(value[name]));
}

export function isOptional(check: ValueCheck): ValueCheck {
  return (value) => value === undefined || check(value);
}

export function isNullOr(check: ValueCheck): ValueCheck {
  return (value) => value === null || check(value);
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
