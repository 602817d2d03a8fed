// Valibot schemas for the definitions that users write: systems, workloads and nemeses.
//
// The message of each schema says what it expects, such as "a function". `findProblems` makes a
// whole sentence of it. The schemas only validate: callers keep the user's own object.

import * as v from 'valibot';
import { closestMatch } from './errors.ts';
import { type Fields, foundText, isRecord, recordOf } from './value-checks.ts';

export const aFunction = v.function('a function');
export const aString = v.string('a string');
export const nonEmptyString = v.message(v.pipe(v.string(), v.nonEmpty()), 'a non-empty string');
export const stringArray = v.array(aString, 'an array of strings');
export const positiveInteger = integerUpTo(Number.POSITIVE_INFINITY, 'a positive integer');
export const functionsByName = dictionary(aFunction, 'an object of functions');
export const stringsByName = dictionary(aString, 'an object of strings');

/** The name of a system, a dependency or a workload. */
export const simpleName = stringMatching(/^[a-z\d][a-z\d-]{0,49}$/i, 'letters, digits and hyphens');

export function stringMatching(pattern: RegExp, expected: string): v.GenericSchema {
  return v.pipe(v.string(expected), v.regex(pattern, expected));
}

/** An integer from 1 to `max`. */
export function integerUpTo(max: number, expected: string): v.GenericSchema {
  return v.message(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(max)), expected);
}

/** An object with any fields. Valibot's own object schemas would also accept an array. */
export function anyObject(expected = 'an object') {
  return v.custom<Fields>(isRecord, expected);
}

/** An object whose keys the user chooses. `v.record` would skip keys such as `prototype`. */
export function dictionary(value: v.GenericSchema, expected: string, key: v.GenericSchema = aString) {
  const toMap = (fields: Fields) => new Map<unknown, unknown>(Object.entries(fields));
  return v.pipe(anyObject(expected), v.transform(toMap), v.map(key, value));
}

const unknownFieldMessage = 'unknown field';

/**
 * Describes an unknown field. `objectOf` passes it to `describeIssue` as the `input` of a Valibot
 * issue whose message is `unknownFieldMessage`.
 */
interface UnknownField {
  readonly name: string;
  readonly suggestion: string | null;
  /**
   * Describes the object that has the unknown field, such as `an image with compose`. Undefined if
   * the field's path says enough.
   */
  readonly owner: string | undefined;
}

/**
 * An object with the fields of `Type` and no others. Unlike `v.strictObject`, it reports every
 * unknown field, and treats a field whose value is undefined as absent.
 */
export function objectOf<Type = Fields>(
  entries: NoInfer<Readonly<Record<keyof Type, v.GenericSchema>>>,
  { expected, owner }: { readonly expected?: string; readonly owner?: string } = {},
): v.GenericSchema {
  const hasOnlyKnownFields = v.pipe(
    anyObject(),
    v.rawCheck(({ dataset, addIssue }) => {
      for (const [name, value] of Object.entries(recordOf(dataset.value))) {
        if (value !== undefined && !Object.hasOwn(entries, name)) {
          const field: UnknownField = { name, suggestion: closestMatch(name, Object.keys(entries)), owner };
          addIssue({ message: unknownFieldMessage, input: field });
        }
      }
    }),
    // `v.intersect` merges the outputs of its schemas, and an empty object cannot cause a conflict.
    v.transform(() => ({})),
  );
  return v.pipe(anyObject(expected), v.intersect([v.object<v.ObjectEntries>(entries), hasOnlyKnownFields]));
}

/**
 * Returns every problem in `value`, such as `port: expected a port from 1 to 65535, found "http"`.
 * `name` is the field that holds the value, if it is part of something larger.
 */
export function findProblems(schema: v.GenericSchema, value: unknown, name?: string): string[] {
  const { issues = [] } = v.safeParse(schema, value, { abortPipeEarly: true });
  return issues.map((issue) => describeIssue(issue, name));
}

function describeIssue({ path, input, message }: v.GenericIssue, root: string | undefined): string {
  const keys = [root, ...(path ?? []).map((item) => item.key)].filter((key) => key !== undefined);

  if (message === unknownFieldMessage) {
    const { name, suggestion, owner } = input as UnknownField;
    const where = owner === undefined ? '' : ` (in ${owner})`;
    const hint = suggestion === null ? '' : `; did you mean ${[...keys, suggestion].join('.')}?`;
    return `unknown field ${[...keys, name].join('.')}${where}${hint}`;
  }

  const mismatch = `expected ${message}, found ${foundText(input)}`;
  if (keys.length === 0) {
    return mismatch;
  }
  return input === undefined ? `${keys.join('.')} is missing` : `${keys.join('.')}: ${mismatch}`;
}
