import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';

/** Encodes and decodes values of type `T`. `read` throws `malformed` on invalid input. */
export interface Codec<T> {
  /** The minimum size of an encoded value, in bytes. */
  readonly leastBytes: number;
  write(writer: ByteWriter, value: T): void;
  read(reader: ByteReader): T;
}

export const u53: Codec<number> = {
  leastBytes: 8,
  write: (writer, value) => void writer.u53(value),
  read: (reader) => reader.u53(),
};

export const text: Codec<string> = {
  leastBytes: 4,
  write: (writer, value) => void writer.string(value),
  read: (reader) => reader.string(),
};

export const payload: Codec<Uint8Array> = {
  leastBytes: 4,
  write: (writer, value) => void writer.bytes(value),
  read: (reader) => reader.bytes(),
};

export const flag: Codec<boolean> = {
  leastBytes: 1,
  write: (writer, value) => void writer.u8(value ? 1 : 0),
  read: (reader) => {
    const byte = reader.u8();
    if (byte > 1) throw new ChaosError('malformed', `a flag is 0 or 1, not ${byte}`);
    return byte === 1;
  },
};

/** Creates a codec that encodes null as the sentinel `none`. No other value may encode to `none`. */
export function orNull<T>(codec: Codec<T>, none: T): Codec<T | null> {
  return {
    ...codec,
    write: (writer, value) => codec.write(writer, value ?? none),
    read: (reader) => {
      const value = codec.read(reader);
      return value === none ? null : value;
    },
  };
}

/** A codec for a nullable value. The value is preceded by a flag, which is 0 for null. */
export function optional<T>(codec: Codec<T>): Codec<T | null> {
  return {
    leastBytes: 1,
    write: (writer, value) => {
      flag.write(writer, value !== null);
      if (value !== null) codec.write(writer, value);
    },
    read: (reader) => (flag.read(reader) ? codec.read(reader) : null),
  };
}

/** Encodes a word as its index in `words`. */
export function word<W extends string>(words: readonly W[]): Codec<W> {
  return {
    leastBytes: 1,
    write: (writer, value) => void writer.u8(words.indexOf(value)),
    read: (reader) => chosen(words, reader),
  };
}

function chosen<T>(known: readonly T[], reader: ByteReader): T {
  const code = reader.u8();
  const found = known[code];
  if (found === undefined) throw new ChaosError('malformed', `code ${code} where ${known.length} are known`);
  return found;
}

export function list<T>(item: Codec<T>): Codec<readonly T[]> {
  return {
    leastBytes: 4,
    write: (writer, items) => {
      writer.u32(items.length);
      for (const one of items) item.write(writer, one);
    },
    read: (reader) => {
      const count = reader.u32();
      // Validate the count first, because a bogus count could cause an excessive allocation.
      if (count * item.leastBytes > reader.remaining) {
        throw new ChaosError('malformed', `${count} items in ${reader.remaining} bytes`);
      }
      const items: T[] = [];
      while (items.length < count) items.push(item.read(reader));
      return items;
    },
  };
}

/**
 * Describes a record's encoding as a function that builds the record, such as `(take) => ({ kind: 'noop', term: take(u53) })`. Each `take` call
 * declares an encoded field, and the fields are encoded in call order. Other fields, such as `kind` here, are constants and are not encoded.
 *
 * Building an object literal gives decoded records the same V8 hidden classes as the records that the protocol creates itself. With two different
 * shapes, the protocol's functions would become polymorphic and run slower.
 */
export type Build<T> = (take: <V>(codec: Codec<V>) => V) => T;

export function record<T extends object>(build: Build<T>): Codec<T> {
  const withCodecs = build((codec) => codec as never);
  const fields = Object.entries(withCodecs).filter(([, value]) => typeof value === 'object') as [
    keyof T,
    Codec<T[keyof T]>,
  ][];
  return {
    leastBytes: fields.reduce((bytes, [, codec]) => bytes + codec.leastBytes, 0),
    write: (writer, value) => {
      for (const [name, codec] of fields) codec.write(writer, value[name]);
    },
    read: (reader) => build((codec) => codec.read(reader)),
  };
}

/** Encodes a tagged union. `tag` names the discriminant field, whose value is written as its index in `kinds`. */
export function oneOf<T extends object, Tag extends keyof T>(
  tag: Tag,
  kinds: { readonly [Kind in T[Tag] & string]: Build<Extract<T, { readonly [Name in Tag]: Kind }>> },
): Codec<T> {
  const names = Object.keys(kinds);
  const codecs = (Object.values(kinds) as Build<T>[]).map((build) => record(build));
  return {
    leastBytes: 1 + Math.min(...codecs.map(({ leastBytes }) => leastBytes)),
    write: (writer, value) => {
      const code = names.indexOf(value[tag] as string);
      (codecs[code] as Codec<T>).write(writer.u8(code), value);
    },
    read: (reader) => chosen(codecs, reader).read(reader),
  };
}
