import { type Fields, recordOf } from '../base/value-checks.ts';
import { isMissing, knownFields } from './fields.ts';

/**
 * Translates the names in a user's history file to those that raft-chaos expects. An entry renames
 * either a field (`client` to `process`) or a value of `f` or `type` (`success` to `ok`). Mapping a
 * field to the empty string drops it. `args.0` denotes the first element of the `args` field. An
 * entry whose new name is `true` or `false` translates a result (`t` to `true`).
 */
export type Renaming = ReadonlyMap<string, string>;

/** Applies the user's `--rename` to the operations of a file. */
export class Renamer {
  readonly #renaming: Renaming;
  readonly #matchedNames = new Set<string>();

  constructor(renaming: Renaming = new Map()) {
    this.#renaming = renaming;
  }

  apply(fields: Fields): Fields {
    if (this.#renaming.size === 0) {
      return fields;
    }
    const renamed = this.#renameFields(fields);
    const f = this.#renameValue(renamed['f']);
    const type = this.#renameValue(renamed['type']);
    const isCompletion = isMissing(renamed['start']) && type !== 'invoke';
    const field = isCompletion && renamed['result'] === undefined ? 'value' : 'result';
    const result = renamed[field];
    const word = result === undefined || Array.isArray(result) || readName.test(`${f}`) ? undefined : `${result}`;
    const meaning = word === undefined ? undefined : this.#renaming.get(word);
    if (meaning !== 'true' && meaning !== 'false') {
      return { ...renamed, f, type };
    }
    this.#matchedNames.add(word!);
    return { ...renamed, f, type, [field]: meaning === 'true' };
  }

  /** The names that have matched nothing so far, and so may be misspelled. */
  unmatchedNames(): string[] {
    return [...this.#renaming.keys()].filter((name) => !this.#matchedNames.has(name));
  }

  /** Renames all fields at once, so that `a` to `b` together with `b` to `a` swaps the two. */
  #renameFields(fields: Fields): Fields {
    let remaining = fields;
    const renamed: Record<string, unknown> = {};
    for (const [name, newName] of this.#renaming) {
      const value = valueAt(fields, name);
      if (value === undefined || !appliesToField(newName)) {
        continue;
      }
      this.#matchedNames.add(name);
      remaining = omitField(remaining, name);
      if (newName !== '') {
        renamed[newName] = value;
      }
    }
    return { ...remaining, ...renamed };
  }

  #renameValue(value: unknown): unknown {
    const newName = this.#renaming.get(`${value}`);
    if (newName === undefined || appliesToField(newName)) {
      return value;
    }
    this.#matchedNames.add(`${value}`);
    return newName;
  }
}

/** The operations that return data, so that their results are never renamed. */
const readName = /^(?:get|read|dequeue|generate|increment|decrement)$/;

/** The new name tells whether an entry is for a field, or for a value of `f` or `type`. */
function appliesToField(newName: string): boolean {
  return newName === '' || knownFields.has(newName);
}

/** Looks up a field or a nested element, such as `args.0`. */
function valueAt(fields: Fields, name: string): unknown {
  if (Object.hasOwn(fields, name)) {
    return fields[name];
  }
  for (let dotIndex = name.indexOf('.'); dotIndex >= 0; dotIndex = name.indexOf('.', dotIndex + 1)) {
    const part = valueAt(recordOf(fields[name.slice(0, dotIndex)]), name.slice(dotIndex + 1));
    if (part !== undefined) {
      return part;
    }
  }
  return undefined;
}

/**
 * Removes a field or a nested element, such as `args.0`. If this leaves the containing field empty,
 * that field is removed too.
 */
function omitField(fields: Fields, name: string): Fields {
  if (Object.hasOwn(fields, name)) {
    // Replace a list element with null so that the other elements keep their positions.
    if (Array.isArray(fields)) {
      return fields.with(Number(name), null) as unknown as Fields;
    }
    return Object.fromEntries(Object.entries(fields).filter(([candidate]) => candidate !== name));
  }
  for (let dotIndex = name.indexOf('.'); dotIndex >= 0; dotIndex = name.indexOf('.', dotIndex + 1)) {
    const parentName = name.slice(0, dotIndex);
    const part = name.slice(dotIndex + 1);
    const parent = recordOf(fields[parentName]);
    if (valueAt(parent, part) === undefined) {
      continue;
    }
    const rest = omitField(parent, part);
    return Object.values(rest).every(isMissing) ? omitField(fields, parentName) : { ...fields, [parentName]: rest };
  }
  return fields;
}
