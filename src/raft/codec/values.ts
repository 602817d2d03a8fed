// Combinators for the binary formats on disk and on the wire. A format is declared once, and both
// its encoder and its decoder follow from that:
//
//   const vote = record<Vote>((field) => ({ term: field(u53), granted: field(flag) }));
//
// This writes 8 bytes for the term and 1 for the flag. Names are not encoded, so the order of
// fields and of variants is part of the format.

import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';

/** Encodes and decodes values of type `T`. `read` throws `malformed` on invalid input. */
export interface Codec<T> {
  /** The minimum size of an encoded value, in bytes. */
  readonly minBytes: number;
  write(writer: ByteWriter, value: T): void;
  read(reader: ByteReader): T;
}

/** An integer from 0 to `Number.MAX_SAFE_INTEGER`. */
export const u53: Codec<number> = {
  minBytes: 8,
  write: (writer, value) => void writer.u53(value),
  read: (reader) => reader.u53(),
};

export const text: Codec<string> = {
  minBytes: 4,
  write: (writer, value) => void writer.string(value),
  read: (reader) => reader.string(),
};

export const payload: Codec<Uint8Array> = {
  minBytes: 4,
  write: (writer, value) => void writer.bytes(value),
  read: (reader) => reader.bytes(),
};

export const flag: Codec<boolean> = {
  minBytes: 1,
  write: (writer, value) => void writer.u8(value ? 1 : 0),
  read: (reader) => {
    const byte = reader.u8();
    if (byte > 1) {
      throw new ChaosError('malformed', `invalid boolean ${byte}, expected 0 or 1`);
    }
    return byte === 1;
  },
};

/**
 * Creates a codec that encodes null as the value `sentinel`. No other value may encode to
 * `sentinel`.
 */
export function orNull<T>(codec: Codec<T>, sentinel: T): Codec<T | null> {
  return {
    ...codec,
    write: (writer, value) => codec.write(writer, value ?? sentinel),
    read: (reader) => {
      const value = codec.read(reader);
      return value === sentinel ? null : value;
    },
  };
}

/** A codec for a nullable value. The value is preceded by a flag, which is 0 for null. */
export function optional<T>(codec: Codec<T>): Codec<T | null> {
  return {
    minBytes: 1,
    write: (writer, value) => {
      flag.write(writer, value !== null);
      if (value !== null) {
        codec.write(writer, value);
      }
    },
    read: (reader) => (flag.read(reader) ? codec.read(reader) : null),
  };
}

/** Encodes a string as its index in `values`. */
export function enumOf<W extends string>(values: readonly W[]): Codec<W> {
  return {
    minBytes: 1,
    write: (writer, value) => void writer.u8(values.indexOf(value)),
    read: (reader) => readVariant(values, reader),
  };
}

function readVariant<T>(variants: readonly T[], reader: ByteReader): T {
  const code = reader.u8();
  const variant = variants[code];
  if (variant === undefined) {
    throw new ChaosError('malformed', `invalid variant tag ${code}, expected less than ${variants.length}`);
  }
  return variant;
}

/** Encodes the number of items (u32), followed by the items. */
export function list<T>(item: Codec<T>): Codec<readonly T[]> {
  return {
    minBytes: 4,
    write: (writer, items) => {
      writer.u32(items.length);
      for (const value of items) {
        item.write(writer, value);
      }
    },
    read: (reader) => {
      const count = reader.u32();
      // Validate the count first, because a bogus count could cause an excessive allocation.
      if (count * item.minBytes > reader.remaining) {
        throw new ChaosError(
          'malformed',
          `list of ${count} items does not fit in the remaining ${reader.remaining} bytes`,
        );
      }

      const items: T[] = [];
      while (items.length < count) {
        items.push(item.read(reader));
      }
      return items;
    },
  };
}

/**
 * Describes a record's encoding as a function that builds the record, such as
 * `(field) => ({ kind: 'noop', term: field(u53) })`. Each `field` call declares an encoded field,
 * and the fields are encoded in call order. Other fields, such as `kind` here, are constants and
 * are not encoded.
 *
 * Building an object literal gives decoded records the same V8 hidden classes as the records that
 * the protocol creates itself. With two different shapes, the protocol's functions would become
 * polymorphic and run slower.
 */
export type RecordBuilder<T> = (field: <V>(codec: Codec<V>) => V) => T;

export function record<T extends object>(build: RecordBuilder<T>): Codec<T> {
  // To find the fields, build a record that holds each field's codec in place of its value. The
  // constants are primitives, so the objects in it are exactly the codecs.
  const withCodecs = build((codec) => codec as never);
  type Field = [name: keyof T, codec: Codec<T[keyof T]>];
  const fields = Object.entries(withCodecs).filter(([, value]) => typeof value === 'object') as Field[];

  return {
    minBytes: fields.reduce((bytes, [, codec]) => bytes + codec.minBytes, 0),
    write: (writer, value) => {
      for (const [name, codec] of fields) {
        codec.write(writer, value[name]);
      }
    },
    read: (reader) => build((codec) => codec.read(reader)),
  };
}

/**
 * Encodes a tagged union. `tag` names the discriminant field, whose value is written as its index
 * in `kinds`.
 */
export function oneOf<T extends object, Tag extends keyof T>(
  tag: Tag,
  kinds: { readonly [Kind in T[Tag] & string]: RecordBuilder<Extract<T, { readonly [Name in Tag]: Kind }>> },
): Codec<T> {
  const names = Object.keys(kinds);
  const codecs = (Object.values(kinds) as RecordBuilder<T>[]).map((build) => record(build));
  return {
    minBytes: 1 + Math.min(...codecs.map(({ minBytes }) => minBytes)),
    write: (writer, value) => {
      const code = names.indexOf(value[tag] as string);
      codecs[code]!.write(writer.u8(code), value);
    },
    read: (reader) => readVariant(codecs, reader).read(reader),
  };
}
