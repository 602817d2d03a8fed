import { getOrCreate } from '../../base/multimap.ts';
import { type Fields, isRecord, recordOf } from '../../base/value-checks.ts';
import { isMissing, operationTypes } from '../fields.ts';

/**
 * Translates a file's vocabulary into this package's. An entry renames either a field (`client` to
 * `process`) or a value of `f` or `type` (`success` to `ok`). Mapping a field to the empty string
 * drops it. `args.0` denotes the first element of the `args` field.
 */
export type Renaming = ReadonlyMap<string, string>;

/** Common aliases for native fields, lowercased and stripped of non-alphanumeric characters. */
const aliasPatterns = {
  f: /^(op|operation|func|function|fn|method|action|command|cmd|verb)(name|type)?$/,
  type: /^(status|outcome|success|successful|succeeded|ok|state|event|phase|kind)$/,
  process: /^(client|worker|thread|session|proc|process|goroutine|actor|conn|connection|pid)(id|name|number)?$/,
  value:
    /^(v|val|newval|newvalue|input|args?|arguments?|params?|amount|elem|element|item|payload|body|data|content|operand|txn|transaction|m?ops|operations|req|request)$/,
  key: /^(k|key|register|obj|object|row|cell|slot|var|variable|resource|lock|mutex|queue|topic|counter|account|entity|doc|document|path|input|args?|arguments?|params?)(id|name)?$/,
  start:
    /^(t?start|started|begin|began|call|called|invoke|invoked|t0|timestart|timestampstart)(at|time|timestamp|ts|[mnu]s)?$/,
  end: /^(t?end|ended|finish|finished|return|returned|complete|completed|commit|committed|stop|stopped|t1|timeend|timestampend)(at|time|timestamp|ts|[mnu]s)?$/,
  time: /^(ts|timestamp|datetime|time|when|at)([mnu]s)?$/,
  result:
    /^(results?|output|out|response|resp|res|ret|return|returned|rv|answer|reply|found|observed|got|actual|acquired|granted|read|balances?)(val|value)?$/,
  error: /^(err|error|exception|failure)(code|message|msg)?$/,
} as const;

type NativeField = keyof typeof aliasPatterns;

/**
 * Words that other tools use for each operation type. Words such as `error` and `failed` map to
 * `info` rather than `fail`, because the call may still have taken effect.
 */
const typeAliases: Readonly<Record<string, RegExp>> = {
  invoke: /^(invoked|call|begin|start|request|send)$/i,
  ok: /^(ok|success|successful|succeeded|true|done|completed?|committed|return|returned|end|finish|response|200)$/i,
  fail: /^(abort|aborted|rejected|refused|rolled.?back)$/i,
  info: /^(error|errored|fail|failed|failure|false|timeout|timed.?out|unknown|exception|5\d\d)$/i,
};

function guessType(word: unknown): string | undefined {
  return Object.entries(typeAliases).find(([, pattern]) => pattern.test(`${word}`))?.[0];
}

const nativeNames: ReadonlySet<string> = new Set([
  ...Object.keys(aliasPatterns),
  'index',
  'node',
  'version',
  'final',
  'final?',
]);

/**
 * Operations that take no argument other than a key. If such an operation has a value, it must be
 * the result.
 */
const readFunctions: readonly unknown[] = [
  'read',
  'get',
  'dequeue',
  'pop',
  'drain',
  'generate',
  'extract-min',
  'delete-min',
];
const noArgFunctions: readonly unknown[] = [...readFunctions, 'delete', 'del', 'acquire', 'release'];
/** Operations that take an argument and return a different value, such as `cas`. */
const functionsWithResult: readonly unknown[] = ['cas', 'contains', 'remove', 'increment', 'decrement'];

/**
 * Detects fields that a file names differently from this package, such as `client` for `process`.
 * Ignoring them would produce a wrong verdict. For example, an unrecognized result would be read as
 * null, and an unrecognized key would make all calls appear to use the same key.
 */
export class AliasDetector {
  renaming: Renaming = new Map();
  readonly #used = new Set<string>();
  readonly #ignored = new Set<string>();
  #hasResults = false;
  /** Unknown fields seen on reads that lack a result. One of these fields may hold the result. */
  readonly #resultCandidates = new Set<string>();

  /** Renames an operation's fields and values as the user requested with `--rename`. */
  applyRenaming(fields: Fields): Fields {
    if (this.renaming.size === 0) {
      return fields;
    }
    let remaining: Fields = fields;
    const found: [string, unknown][] = [];
    for (const [name, native] of this.renaming) {
      const value = valueAt(fields, name);
      if (value === undefined || (native !== '' && !nativeNames.has(native))) {
        continue;
      }
      this.#used.add(name);
      remaining = omitField(remaining, name);
      if (native !== '') {
        found.push([native, value]);
      }
    }
    const renamed: Record<string, unknown> = { ...remaining, ...Object.fromEntries(found) };
    for (const field of ['f', 'type']) {
      const word = `${renamed[field]}`;
      const native = this.renaming.get(word) ?? '';
      if (native === '' || nativeNames.has(native)) {
        continue;
      }
      this.#used.add(word);
      renamed[field] = native;
    }
    return renamed;
  }

  /**
   * Finds the unknown fields in an operation that are probably aliases for native fields. Returns a
   * map from each alias to its native name.
   */
  detectAliases(fields: Fields): ReadonlyMap<string, string> {
    if (fields['result'] !== undefined) {
      this.#hasResults = true;
    }
    if (fields['process'] === 'nemesis' || hasOnlyNativeFields(fields)) {
      return noAliases;
    }
    const aliases = new Map<string, string>();
    const { f, type } = fields;
    if (!isMissing(type) && !operationTypes.includes(type)) {
      const word = guessType(type);
      if (word !== undefined) {
        aliases.set(`${type}`, word);
      }
      // Some programs use `type` for the operation name.
      else if (isMissing(f)) {
        aliases.set('type', 'f');
      }
    }
    const { nativeFields, unknownFields } = findUnknownFields(fields);
    if (unknownFields.size === 0) {
      return aliases;
    }
    const missing = missingFields(nativeFields);
    if (aliases.has('type')) {
      missing.delete('f');
    }
    for (const [name, candidates] of unknownFields) {
      const native = candidates.find((candidate) => missing.has(candidate));
      if (native === undefined) {
        this.#ignored.add(name);
        if (readFunctions.includes(nativeFields['f']) && missing.has('result') && nativeFields['value'] === undefined) {
          this.#resultCandidates.add(name);
        }
      } else {
        missing.delete(native);
        aliases.set(name, native);
      }
    }
    return aliases;
  }

  /**
   * Guesses which field holds the results if no call in the file has a `result` field. The guess is
   * the first unknown field seen on a read that had no result. Returns a map from that field's name
   * to `result`, or an empty map if there is no guess. Call this at the end of the file.
   */
  guessResultAlias(): ReadonlyMap<string, string> {
    return new Map(this.#hasResults ? [] : [...this.#resultCandidates].slice(0, 1).map((name) => [name, 'result']));
  }

  /**
   * Notes for the user about ignored fields, and about `--rename` names that do not appear in the
   * file.
   */
  notes(): string[] {
    const unused = [...this.renaming.keys()].filter((name) => !this.#used.has(name));
    return [
      ...(this.#ignored.size === 0 ? [] : [`ignored unknown fields: ${formatNames(this.#ignored)}`]),
      ...(unused.length === 0 ? [] : [`--rename matched nothing for ${unused.join(', ')}`]),
    ];
  }
}

const noAliases: ReadonlyMap<string, string> = new Map();

/**
 * Whether an operation contains only native fields and therefore needs no renaming. This is the
 * common case.
 */
function hasOnlyNativeFields(fields: Fields): boolean {
  for (const name in fields) {
    if (!nativeNames.has(name)) {
      return false;
    }
  }
  const { type, value } = fields;
  return (isMissing(type) || operationTypes.includes(type)) && (typeof value !== 'object' || !isRecord(value));
}

const maxListedNames = 12;

function formatNames(names: ReadonlySet<string>): string {
  const more = names.size > maxListedNames ? ` and ${names.size - maxListedNames} more` : '';
  return `${[...names].slice(0, maxListedNames).join(', ')}${more}`;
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

/**
 * Finds an operation's unknown fields, and lists the standard fields that each might stand for.
 * Nested fields are listed by path, such as `request.key`. For an argument list such as
 * `args: ["x", 3]`, `args.0` is taken to be the key and `args.1` the value.
 */
function findUnknownFields(fields: Fields): {
  readonly nativeFields: Fields;
  readonly unknownFields: ReadonlyMap<string, readonly NativeField[]>;
} {
  const unknownFields = new Map<string, readonly NativeField[]>();
  let nativeFields = fields;
  for (const name in fields) {
    const value = fields[name];
    const isNative = nativeNames.has(name);
    if (isMissing(value) || value === '' || (isNative && (name !== 'value' || !isMissing(fields['key'])))) {
      continue;
    }
    if (isRecord(value) && (isNative || candidateFields(name).length > 0) && isWrapper(value, isNative)) {
      for (const part of Object.keys(value)) {
        unknownFields.set(`${name}.${part}`, candidateFields(`${name}.${part}`));
      }
      if (isNative) {
        nativeFields = { ...fields, [name]: undefined };
      }
    } else if (isNative) {
      continue;
    } else if (Array.isArray(value) && !Array.isArray(value[0]) && candidateFields(name).includes('key')) {
      const isValue = value.length === 1 && !noArgFunctions.includes(fields['f']);
      for (const [index, native] of ([isValue ? 'value' : 'key', 'value'] as const).entries()) {
        if (!isMissing(value[index])) {
          unknownFields.set(`${name}.${index}`, [native]);
        }
      }
    } else {
      const isEvent = isMissing(fields['start']) && isMissing(fields['type']);
      const isType = isEvent && candidateFields(name).length === 0 && guessType(value) !== undefined;
      unknownFields.set(name, isType ? ['type'] : candidateFields(name));
    }
  }
  return { nativeFields, unknownFields };
}

/**
 * Whether a nested object is a wrapper around operation fields, as in `request: { key, value }`.
 * `isValue` means that the object is in the `value` field, where it could also be data that a
 * client wrote. In that case it counts as a wrapper only if it has a key, or both a value and a
 * result.
 */
function isWrapper(object: Fields, isValue: boolean): boolean {
  const parts = Object.keys(object).map(candidateFields);
  const has = (native: NativeField): boolean => parts.some((candidate) => candidate.includes(native));
  if (parts.length === 0 || parts.some((candidate) => candidate.length === 0)) {
    return false;
  }
  return !isValue || has('key') || (has('value') && has('result'));
}

const candidates = new Map<string, readonly NativeField[]>();

/**
 * The native fields that an unknown name might refer to. Tries the full name first, then its last
 * component.
 */
function candidateFields(name: string): readonly NativeField[] {
  return getOrCreate(candidates, name, () => {
    const fullNameMatch = matchFields(name);
    return fullNameMatch.length > 0 ? fullNameMatch : matchFields(name.slice(name.lastIndexOf('.') + 1));
  });
}

function matchFields(name: string): NativeField[] {
  const normalizedName = name.toLowerCase().replace(/[^a-z0-9]/g, '');
  const nativeFields = Object.keys(aliasPatterns) as NativeField[];
  return nativeFields.filter((native) => native === normalizedName || aliasPatterns[native].test(normalizedName));
}

/** The required fields that an operation is missing. */
function missingFields({ type, f, process, key, value, result, start, end, time, error }: Fields): Set<NativeField> {
  const isEvent = isMissing(start);
  const isTransaction = f === 'txn' || Array.isArray(value);
  const hasInvocation = !isEvent || type === 'invoke';
  const isDone = isEvent ? type === 'ok' : type !== 'fail' && type !== 'info';
  const isResultInValue = !isMissing(value) && !functionsWithResult.includes(f) && !hasOnlyPendingReads(value);
  const missing: Readonly<Record<NativeField, boolean>> = {
    f: isMissing(f),
    type: isMissing(type),
    process: isMissing(process),
    value: isMissing(value) && (hasInvocation ? !noArgFunctions.includes(f) : type === 'ok'),
    // A completion does not have to repeat its invocation's name and key.
    key: isMissing(key) && !isTransaction && (hasInvocation || !isMissing(f)),
    start: isEvent && isMissing(time) && type !== 'invoke',
    end: isMissing(end) && (!isEvent || (isMissing(time) && type !== 'invoke')),
    time: isEvent && isMissing(time),
    result: result === undefined && isDone && !isResultInValue,
    error: isMissing(error) && (type === 'fail' || (!isEvent && isMissing(type))),
  };
  return new Set((Object.keys(missing) as NativeField[]).filter((name) => missing[name]));
}

/** Whether a value is a transaction that contains reads, none of which has a result yet. */
export function hasOnlyPendingReads(value: unknown): boolean {
  const reads = Array.isArray(value)
    ? value.filter((part) => Array.isArray(part) && /^r(ead)?$/.test(`${part[0]}`))
    : [];
  return reads.length > 0 && reads.every((read: readonly unknown[]) => isMissing(read[2]));
}
