import { type Fields, isRecord, recordOf } from '../../base/value-checks.ts';
import { isMissing, types } from '../fields.ts';

/**
 * Translates a file's vocabulary into this package's. An entry renames either a field (`client` to `process`) or a value of `f` or `type` (`success`
 * to `ok`). Mapping a field to the empty string drops it. `args.0` denotes the first element of the `args` field.
 */
export type Renaming = ReadonlyMap<string, string>;

/** Common aliases for native fields, lowercased and stripped of non-alphanumeric characters. */
const otherNames = {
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

type OurName = keyof typeof otherNames;

/**
 * Words that other tools use for each operation type. Words such as `error` and `failed` map to `info` rather than `fail`, because the call may still
 * have taken effect.
 */
const typeWords: Readonly<Record<string, RegExp>> = {
  invoke: /^(invoked|call|begin|start|request|send)$/i,
  ok: /^(ok|success|successful|succeeded|true|done|completed?|committed|return|returned|end|finish|response|200)$/i,
  fail: /^(abort|aborted|rejected|refused|rolled.?back)$/i,
  info: /^(error|errored|fail|failed|failure|false|timeout|timed.?out|unknown|exception|5\d\d)$/i,
};

function typeMeantBy(word: unknown): string | undefined {
  return Object.entries(typeWords).find(([, words]) => words.test(`${word}`))?.[0];
}

const ourNames: ReadonlySet<string> = new Set([
  ...Object.keys(otherNames),
  ...['index', 'node', 'version', 'final', 'final?'],
]);

/** Operations that take no argument other than a key. If such an operation has a value, it must be the result. */
const readers: readonly unknown[] = ['read', 'get', 'dequeue', 'pop', 'drain', 'generate', 'extract-min', 'delete-min'];
const withoutValue: readonly unknown[] = [...readers, 'delete', 'del', 'acquire', 'release'];
/** Operations that take an argument and return a different value, such as `cas`. */
const answering: readonly unknown[] = ['cas', 'contains', 'remove', 'increment', 'decrement'];

/**
 * Detects fields that a file names differently from this package, such as `client` for `process`. Ignoring them would produce a wrong verdict. For
 * example, an unrecognized result would be read as null, and an unrecognized key would make all calls appear to use the same key.
 */
export class ForeignNames {
  renaming: Renaming = new Map();
  readonly #used = new Set<string>();
  readonly #passedOver = new Set<string>();
  #hasResults = false;
  /** Unknown fields seen on reads that lack a result. One of these fields may hold the result. */
  readonly #besideReads = new Set<string>();

  /** Applies `renaming` to an operation's fields. */
  renamed(fields: Fields): Fields {
    if (this.renaming.size === 0) return fields;
    let said: Fields = fields;
    const found: [string, unknown][] = [];
    for (const [name, ours] of this.renaming) {
      const value = valueAt(fields, name);
      if (value === undefined || (ours !== '' && !ourNames.has(ours))) continue;
      this.#used.add(name);
      said = without(said, name);
      if (ours !== '') found.push([ours, value]);
    }
    const named: Record<string, unknown> = { ...said, ...Object.fromEntries(found) };
    for (const field of ['f', 'type']) {
      const word = `${named[field]}`;
      const ours = this.renaming.get(word) ?? '';
      if (ours === '' || ourNames.has(ours)) continue;
      this.#used.add(word);
      named[field] = ours;
    }
    return named;
  }

  /** Finds the unknown fields in an operation that are probably aliases for native fields. Returns a map from each alias to its native name. */
  meantBy(fields: Fields): ReadonlyMap<string, string> {
    if (fields['result'] !== undefined) this.#hasResults = true;
    if (fields['process'] === 'nemesis' || isPlain(fields)) return nothing;
    const meant = new Map<string, string>();
    const { f, type } = fields;
    if (!isMissing(type) && !types.includes(type)) {
      const word = typeMeantBy(type);
      if (word !== undefined) meant.set(`${type}`, word);
      // Some programs use `type` for the operation name.
      else if (isMissing(f)) meant.set('type', 'f');
    }
    const { own, strangers } = apart(fields);
    if (strangers.size === 0) return meant;
    const missing = missingIn(own);
    if (meant.has('type')) missing.delete('f');
    for (const [name, meanings] of strangers) {
      const ours = meanings.find((each) => missing.has(each));
      if (ours === undefined) {
        this.#passedOver.add(name);
        if (readers.includes(own['f']) && missing.has('result') && own['value'] === undefined)
          this.#besideReads.add(name);
      } else {
        missing.delete(ours);
        meant.set(name, ours);
      }
    }
    return meant;
  }

  /**
   * Guesses which field holds the results if no call in the file has a `result` field. The guess is the first unknown field seen on a read that had
   * no result. Returns a map from that field's name to `result`, or an empty map if there is no guess. Call this at the end of the file.
   */
  meantByAll(): ReadonlyMap<string, string> {
    return new Map(this.#hasResults ? [] : [...this.#besideReads].slice(0, 1).map((name) => [name, 'result']));
  }

  /** Notes for the user about ignored fields, and about `--rename` names that do not appear in the file. */
  notes(): string[] {
    const unused = [...this.renaming.keys()].filter((name) => !this.#used.has(name));
    return [
      ...(this.#passedOver.size === 0 ? [] : [`no checker asks for these fields: ${listed(this.#passedOver)}`]),
      ...(unused.length === 0 ? [] : [`nothing is called ${unused.join(', ')}, which --rename names`]),
    ];
  }
}

const nothing: ReadonlyMap<string, string> = new Map();

/** Whether an operation contains only native fields and therefore needs no renaming. This is the common case. */
function isPlain(fields: Fields): boolean {
  for (const name in fields) if (!ourNames.has(name)) return false;
  const { type, value } = fields;
  return (isMissing(type) || types.includes(type)) && (typeof value !== 'object' || !isRecord(value));
}

const mostListed = 12;

function listed(names: ReadonlySet<string>): string {
  const more = names.size > mostListed ? ` and ${names.size - mostListed} more` : '';
  return `${[...names].slice(0, mostListed).join(', ')}${more}`;
}

/** Looks up a field or a nested element, such as `args.0`. */
function valueAt(fields: Fields, name: string): unknown {
  if (Object.hasOwn(fields, name)) return fields[name];
  for (let dot = name.indexOf('.'); dot >= 0; dot = name.indexOf('.', dot + 1)) {
    const part = valueAt(recordOf(fields[name.slice(0, dot)]), name.slice(dot + 1));
    if (part !== undefined) return part;
  }
  return undefined;
}

/** Removes a field or a nested element, such as `args.0`. If this leaves the containing field empty, that field is removed too. */
function without(fields: Fields, name: string): Fields {
  if (Object.hasOwn(fields, name)) {
    // Replace a list element with null so that the other elements keep their positions.
    if (Array.isArray(fields)) return fields.with(Number(name), null) as unknown as Fields;
    return Object.fromEntries(Object.entries(fields).filter(([each]) => each !== name));
  }
  for (let dot = name.indexOf('.'); dot >= 0; dot = name.indexOf('.', dot + 1)) {
    const [holder, part] = [name.slice(0, dot), name.slice(dot + 1)];
    const held = recordOf(fields[holder]);
    if (valueAt(held, part) === undefined) continue;
    const rest = without(held, part);
    return Object.values(rest).every(isMissing) ? without(fields, holder) : { ...fields, [holder]: rest };
  }
  return fields;
}

/**
 * Finds an operation's unknown fields, and lists the standard fields that each might stand for. Nested fields are listed by path, such as
 * `request.key`. For an argument list such as `args: ["x", 3]`, `args.0` is taken to be the key and `args.1` the value.
 */
function apart(fields: Fields): { readonly own: Fields; readonly strangers: ReadonlyMap<string, readonly OurName[]> } {
  const strangers = new Map<string, readonly OurName[]>();
  let own = fields;
  for (const name in fields) {
    const value = fields[name];
    const isOurs = ourNames.has(name);
    if (isMissing(value) || value === '' || (isOurs && (name !== 'value' || !isMissing(fields['key'])))) continue;
    if (isRecord(value) && (isOurs || meaningsOf(name).length > 0) && holdsFields(value, isOurs)) {
      for (const part of Object.keys(value)) strangers.set(`${name}.${part}`, meaningsOf(`${name}.${part}`));
      if (isOurs) own = { ...fields, [name]: undefined };
    } else if (isOurs) continue;
    else if (Array.isArray(value) && !Array.isArray(value[0]) && meaningsOf(name).includes('key')) {
      const isValue = value.length === 1 && !withoutValue.includes(fields['f']);
      for (const [at, ours] of ([isValue ? 'value' : 'key', 'value'] as const).entries()) {
        if (!isMissing(value[at])) strangers.set(`${name}.${at}`, [ours]);
      }
    } else {
      const isEvent = isMissing(fields['start']) && isMissing(fields['type']);
      const isType = isEvent && meaningsOf(name).length === 0 && typeMeantBy(value) !== undefined;
      strangers.set(name, isType ? ['type'] : meaningsOf(name));
    }
  }
  return { own, strangers };
}

/**
 * Whether a nested object is a wrapper around operation fields, as in `request: { key, value }`. `isValue` means that the object is in the `value`
 * field, where it could also be data that a client wrote. In that case it counts as a wrapper only if it has a key, or both a value and a result.
 */
function holdsFields(object: Fields, isValue: boolean): boolean {
  const parts = Object.keys(object).map(meaningsOf);
  const has = (ours: OurName): boolean => parts.some((each) => each.includes(ours));
  if (parts.length === 0 || parts.some((each) => each.length === 0)) return false;
  return !isValue || has('key') || (has('value') && has('result'));
}

const meanings = new Map<string, readonly OurName[]>();

/** The native fields that an unknown name might refer to. Tries the full name first, then its last component. */
function meaningsOf(name: string): readonly OurName[] {
  const known = meanings.get(name);
  if (known !== undefined) return known;
  const of = (text: string): OurName[] => {
    const plain = text.toLowerCase().replace(/[^a-z0-9]/g, '');
    return (Object.keys(otherNames) as OurName[]).filter((ours) => ours === plain || otherNames[ours].test(plain));
  };
  const whole = of(name);
  const found = whole.length > 0 ? whole : of(name.slice(name.lastIndexOf('.') + 1));
  meanings.set(name, found);
  return found;
}

/** The required fields that an operation is missing. */
function missingIn({ type, f, process, key, value, result, start, end, time, error }: Fields): Set<OurName> {
  const isEvent = isMissing(start);
  const isTransaction = f === 'txn' || Array.isArray(value);
  const isBegun = !isEvent || type === 'invoke';
  const isDone = isEvent ? type === 'ok' : type !== 'fail' && type !== 'info';
  const isToldByValue = !isMissing(value) && !answering.includes(f) && !asksOnly(value);
  const missing: Readonly<Record<OurName, boolean>> = {
    f: isMissing(f),
    type: isMissing(type),
    process: isMissing(process),
    value: isMissing(value) && (isBegun ? !withoutValue.includes(f) : type === 'ok'),
    // A completion does not have to repeat its invocation's name and key.
    key: isMissing(key) && !isTransaction && (isBegun || !isMissing(f)),
    start: isEvent && isMissing(time) && type !== 'invoke',
    end: isMissing(end) && (!isEvent || (isMissing(time) && type !== 'invoke')),
    time: isEvent && isMissing(time),
    result: result === undefined && isDone && !isToldByValue,
    error: isMissing(error) && (type === 'fail' || (!isEvent && isMissing(type))),
  };
  return new Set((Object.keys(missing) as OurName[]).filter((name) => missing[name]));
}

/** Whether a value is a transaction that contains reads, none of which has a result yet. */
export function asksOnly(value: unknown): boolean {
  const reads = Array.isArray(value)
    ? value.filter((part) => Array.isArray(part) && /^r(ead)?$/.test(`${part[0]}`))
    : [];
  return reads.length > 0 && reads.every((read: readonly unknown[]) => isMissing(read[2]));
}
