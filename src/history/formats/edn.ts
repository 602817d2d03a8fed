// A streaming reader for EDN, the Clojure data format of Jepsen's histories. A *form* is one value,
// such as `:read` or `[1 2]`. The reader keeps a stack with a frame for each form that is still
// open, and adds each finished form to the frame on top.
//
// A chunk may end in the middle of a token. The `#read...` methods then return false and leave the
// offset at the token's start, so that it is read again with the next chunk.

import { type FileLocation, LocatedError } from '../located-error.ts';
import {
  buildMap,
  buildSet,
  copyString,
  type EdnValue,
  parseCharacter,
  parseJsonToken,
  parseToken,
  symbolicNumbers,
  taggedValue,
  unescapeString,
  withNamespace,
} from './edn-values.ts';
import { maxNestingDepth } from './json.ts';

/** Parses a string that contains exactly one form. Throws a LocatedError on invalid input. */
export function parseEdn(text: string): EdnValue {
  const forms: EdnValue[] = [];
  const reader = new EdnReader((form) => forms.push(form), 'whole forms');
  reader.push(`${text}\n`);
  const open = reader.end();
  if (open !== null) {
    throw new LocatedError('unexpected end of input', open);
  }
  const [form] = forms;
  if (forms.length !== 1 || form === undefined) {
    throw new LocatedError(`expected one form, found ${forms.length}`, { line: 1, column: 1 });
  }
  return form;
}

type Location = Required<FileLocation>;

type Frame = {
  /**
   * The kind of form being parsed. `skip` is a prefix that discards the next form (`#_` or `^`),
   * and `tag` is a prefix that tags it. The `spread` kinds are a top-level list or vector whose
   * elements are emitted one at a time instead of being collected.
   */
  readonly kind: 'list' | 'vector' | 'map' | 'set' | 'spread list' | 'spread vector' | 'skip' | 'tag';
  readonly location: Location;
  readonly items: EdnValue[];
  /** The tag name. Set only when `kind` is `tag`. */
  readonly tag?: string;
};

const kindsByCloser: Readonly<Record<string, readonly Frame['kind'][]>> = {
  ')': ['list', 'spread list'],
  ']': ['vector', 'spread vector'],
  '}': ['map', 'set'],
};

/**
 * The maximum length of a string, in characters. Without this limit, an unterminated string would
 * swallow the rest of the file.
 */
const maxStringLength = 1 << 24;
const maxTokenLength = 1 << 12;

/**
 * Parses EDN incrementally and emits each complete form. In `elements` mode, the elements of a
 * top-level vector or list are emitted one at a time, so a file that consists of one long vector
 * needs little memory.
 *
 * Also parses JSON, which has different separator rules and fewer value types.
 */
export class EdnReader {
  readonly #emit: (form: EdnValue, location: Location) => void;
  readonly #emitsElements: boolean;
  readonly #isJson: boolean;
  #stack: Frame[] = [];
  /** The location of the outermost map in the record that is being read. */
  #record: Location | null = null;
  /** Whether a later line inside `#record` may have been meant as the next record. */
  #mayHideRecords = false;
  #text = '';
  #offset = 0;
  #line = 1;
  /**
   * The offset in `#text` at which the current line starts. Negative if the line started in an
   * earlier chunk.
   */
  #lineStart = 0;
  /** The kind of the previous token. Used only for JSON, which has strict separator rules. */
  #previous: 'opening' | 'value' | 'separator' = 'opening';

  constructor(
    emit: (form: EdnValue, location: Location) => void,
    mode: 'elements' | 'whole forms',
    language: 'edn' | 'json' = 'edn',
  ) {
    this.#emit = emit;
    this.#emitsElements = mode === 'elements';
    this.#isJson = language === 'json';
  }

  /**
   * Parses the next chunk of text. Chunk boundaries may fall anywhere. Throws a LocatedError on
   * invalid input.
   */
  push(text: string): void {
    this.#lineStart -= this.#offset;
    this.#text = this.#text.slice(this.#offset) + text;
    this.#offset = 0;
    while (this.#readNext()) {}
  }

  /**
   * Returns the location of the unfinished last form, or null if there is none. Throws a
   * LocatedError if other records seem to follow that form. Call this after the last chunk.
   */
  end(): Location | null {
    // The end of the text ends a comment or a top-level token. Any other token may be unfinished.
    const next = this.#text[this.#offset];
    if (next === ';' || (this.#stack.length === 0 && next !== '#' && next !== '"')) {
      this.push('\n');
    }
    const open = this.#stack.find(({ kind }) => !kind.startsWith('spread'))?.location;
    if (/\n\s*\S/.test(this.#text.slice(this.#offset))) {
      throw new LocatedError('this string is never closed', this.#location());
    }
    if (open !== undefined && this.#mayHideRecords) {
      throw new LocatedError('this operation is never closed: a bracket or a quote is missing', open);
    }
    return open ?? (this.#stack.length > 0 || this.#offset < this.#text.length ? this.#location() : null);
  }

  /** Parses the next token. Returns false if the text does not contain a complete token. */
  #readNext(): boolean {
    this.#skipWhitespace();
    const character = this.#text[this.#offset];
    if (character === undefined) {
      return false;
    }
    const location = this.#location();
    if (this.#isJson && this.#readSeparator(character, location)) {
      return true;
    }

    // JSON has only strings, vectors and maps. Anything else is a token that it refuses.
    switch (this.#isJson && !'"[]{}'.includes(character) ? 'token' : character) {
      case '"':
        return this.#readString(location, '"');
      case '[':
        return this.#open('vector', location);
      case '{':
        return this.#open('map', location);
      case '(':
        return this.#open('list', location);
      case ']':
      case '}':
      case ')':
        return this.#close(character, location);
      case ';':
        return this.#skipComment();
      case '^':
        return this.#open('skip', location);
      case '\\':
        return this.#readCharacter(location);
      case '#':
        return this.#readDispatch(location);
      default:
        return this.#readToken(location);
    }
  }

  /**
   * Consumes a JSON comma or colon. Returns false if there is none. A missing or extra separator is
   * an error. Ignoring commas, as EDN does, would read `[1,,2]` as `[1,2]`, although the writer may
   * have meant `[1,null,2]`.
   */
  #readSeparator(character: string, location: Location): boolean {
    const isSeparator = character === ',' || character === ':';
    const isClosing = character === ']' || character === '}';
    const frame = this.#stack.at(-1);
    if (frame !== undefined && this.#previous === 'value') {
      const isAfterKey = frame.kind === 'map' && frame.items.length % 2 === 1;
      const separator = isAfterKey ? ':' : ',';
      if (character !== separator && !isClosing) {
        throw new LocatedError(`expected "${separator}", found ${character}`, location);
      }
    } else if (isSeparator || (isClosing && this.#previous === 'separator')) {
      throw new LocatedError(`expected a value, found ${character}`, location);
    }

    if (!isSeparator) {
      return false;
    }
    this.#offset++;
    this.#previous = 'separator';
    return true;
  }

  #location(): Location {
    return { line: this.#line, column: this.#offset - this.#lineStart + 1 };
  }

  /** Skips spaces and byte order marks. In EDN, commas are whitespace too. */
  #skipWhitespace(): void {
    for (; this.#offset < this.#text.length; this.#offset++) {
      const code = this.#text.charCodeAt(this.#offset);
      if (code === newline) {
        this.#advanceLine(this.#offset);
      } else if (code > space && (code !== comma || this.#isJson) && code !== byteOrderMark) {
        return;
      } else if (code < space && (code < tab || code > carriageReturn)) {
        // After a power loss, NUL bytes may stand where operations were.
        throw new LocatedError(`unexpected control character (code ${code})`, this.#location());
      }
    }
  }

  #advanceLine(offset: number): void {
    this.#line++;
    this.#lineStart = offset + 1;
  }

  #skipComment(): boolean {
    const length = this.#text.slice(this.#offset).search(/[\r\n]/);
    this.#offset += Math.max(length, 0);
    return length >= 0;
  }

  /** Reads a string, or a regular expression (`#"..."`), which keeps its backslashes. */
  #readString(location: Location, opening: '"' | '#"'): boolean {
    const start = this.#offset + opening.length;
    const end = endOfString(this.#text, start);
    if (end > start + maxStringLength) {
      throw new LocatedError(
        `string exceeds ${maxStringLength} characters; its closing quote may be missing`,
        location,
      );
    }
    if (end === this.#text.length) {
      return false;
    }

    // A string may span lines.
    const raw = this.#text.slice(start, end);
    for (let lineBreak = raw.indexOf('\n'); lineBreak >= 0; lineBreak = raw.indexOf('\n', lineBreak + 1)) {
      if (this.#isJson) {
        throw new LocatedError('this string is not closed on its line', location);
      }
      this.#advanceLine(start + lineBreak);
      this.#mayHideRecords = true;
    }
    this.#offset = end + 1;
    this.#deliver(opening === '#"' ? copyString(raw) : unescapeString(raw), location);
    return true;
  }

  #readCharacter(location: Location): boolean {
    // The character after the backslash is part of the token even if it is normally a delimiter, as
    // in `\(`.
    const end = this.#tokenEnd(this.#offset + 2);
    if (end >= this.#text.length) {
      return false;
    }
    const name = this.#text.slice(this.#offset + 1, end);
    this.#offset = end;
    this.#deliver(parseCharacter(name), location);
    return true;
  }

  /** Reads what begins with `#`: a set, a discarded form, a regular expression or a tag. */
  #readDispatch(location: Location): boolean {
    switch (this.#text[this.#offset + 1]) {
      case '{':
        return this.#open('set', location, 2);
      case '_':
        return this.#open('skip', location, 2);
      case '"':
        return this.#readString(location, '#"');
      default:
        return this.#readTag(location);
    }
  }

  #readTag(location: Location): boolean {
    const end = this.#tokenEnd(this.#offset + 1);
    if (end >= this.#text.length) {
      return false;
    }
    const tag = this.#text.slice(this.#offset + 1, end);
    if (tag === '') {
      throw new LocatedError(`expected a tag after #, found ${this.#text[end]}`, location);
    }
    this.#offset = end;
    // `##Inf`, `##-Inf` and `##NaN` look like tags, but are numbers. `#'a/b` is the name of a var.
    const value = tag.startsWith("'") ? `#${tag}` : symbolicNumbers.get(tag);
    if (value === undefined) {
      this.#pushFrame({ kind: 'tag', location, items: [], tag });
    } else {
      this.#deliver(value, location);
    }
    return true;
  }

  #readToken(location: Location): boolean {
    const end = this.#tokenEnd(this.#offset + 1);
    if (end >= this.#text.length) {
      return false;
    }
    const token = this.#text.slice(this.#offset, end);
    this.#offset = end;
    this.#deliver(this.#isJson ? parseJsonToken(token, location) : parseToken(token, location), location);
    return true;
  }

  #tokenEnd(from: number): number {
    let end = from;
    while (end < this.#text.length && terminators[this.#text.charCodeAt(end)] !== 1) {
      end++;
    }
    if (end - from > maxTokenLength) {
      throw new LocatedError(
        `expected a value, found a token of more than ${maxTokenLength} characters`,
        this.#location(),
      );
    }
    return end;
  }

  /** Consumes the `length` characters that begin a collection or a prefix. */
  #open(kind: 'list' | 'vector' | 'map' | 'set' | 'skip', location: Location, length = 1): true {
    this.#offset += length;
    this.#previous = 'opening';
    if (kind === 'map') {
      this.#noteMap(location);
    }
    const isSequence = kind === 'list' || kind === 'vector';
    if (isSequence && this.#emitsElements && this.#stack.every((frame) => frame.kind === 'tag')) {
      // Drop any tags on the top-level collection, because only its elements are emitted.
      this.#stack = [{ kind: `spread ${kind}`, location, items: [] }];
    } else {
      this.#pushFrame({ kind, location, items: [] });
    }
    return true;
  }

  /** A map on a later line that is indented no further than its record may be the next record. */
  #noteMap(location: Location): void {
    this.#record ??= location;
    this.#mayHideRecords ||= location.line > this.#record.line && location.column <= this.#record.column;
  }

  #pushFrame(frame: Frame): void {
    if (this.#stack.length > maxNestingDepth) {
      throw new LocatedError(`nested more than ${maxNestingDepth} deep`, frame.location);
    }
    this.#stack.push(frame);
  }

  #close(character: string, location: Location): true {
    this.#offset++;
    const frame = this.#stack.pop();
    if (frame === undefined) {
      throw new LocatedError(`unmatched ${character}`, location);
    }
    if (!kindsByCloser[character]?.includes(frame.kind)) {
      const expected = frame.kind === 'skip' || frame.kind === 'tag' ? 'a form' : `the end of the ${frame.kind}`;
      const { line, column } = frame.location;
      throw new LocatedError(
        `expected ${expected} that begins at line ${line}, column ${column}, found ${character}`,
        location,
      );
    }
    if (frame.kind !== 'spread list' && frame.kind !== 'spread vector') {
      this.#deliver(buildCollection(frame, this.#stack.at(-1)?.tag), frame.location);
    }
    return true;
  }

  /** Adds a complete form to its enclosing collection, or emits it if it is at the top level. */
  #deliver(value: EdnValue, location: Location): void {
    this.#previous = 'value';
    let form = value;
    let start = location;
    for (;;) {
      const frame = this.#stack.at(-1);
      if (frame === undefined || frame.kind === 'spread list' || frame.kind === 'spread vector') {
        this.#record = null;
        this.#mayHideRecords = false;
        this.#emit(form, start);
        return;
      }
      if (frame.kind !== 'skip' && frame.kind !== 'tag') {
        frame.items.push(form);
        return;
      }

      // The frame is a prefix, which applies to this one form.
      this.#stack.pop();
      if (frame.kind === 'skip') {
        return;
      }
      form = taggedValue(frame.tag!, form);
      start = frame.location;
    }
  }
}

function buildCollection({ kind, items, location }: Frame, tag: string | undefined): EdnValue {
  if (kind === 'map') {
    return buildMap(tag?.startsWith(':') ? withNamespace(items, tag.slice(1)) : items, location);
  }
  return kind === 'set' ? buildSet(items) : items;
}

/** The offset of the quote that closes a string, or the length of the text if there is none. */
function endOfString(text: string, start: number): number {
  let offset = start;
  while (offset < text.length && text[offset] !== '"') {
    offset += text[offset] === '\\' ? 2 : 1;
  }
  return Math.min(offset, text.length);
}

const tab = 0x09;
const newline = 0x0a;
const carriageReturn = 0x0d;
const space = 0x20;
const comma = 0x2c;
const byteOrderMark = 0xfeff;

/**
 * A lookup table by ASCII code: 1 if the character ends a token. Non-ASCII characters never end a
 * token.
 */
const terminators = new Uint8Array(128).fill(1, 0, space + 1);
for (const character of '()[]{}";,') {
  terminators[character.charCodeAt(0)] = 1;
}
