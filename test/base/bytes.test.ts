import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, readU32, writeU32 } from '../../src/base/bytes.ts';
import { ChaosError } from '../../src/base/errors.ts';

const field = fc.oneof(
  fc.record({ kind: fc.constant('u8' as const), value: fc.integer({ min: 0, max: 0xff }) }),
  fc.record({ kind: fc.constant('u32' as const), value: fc.integer({ min: 0, max: 0xffffffff }) }),
  fc.record({ kind: fc.constant('u53' as const), value: fc.maxSafeNat() }),
  fc.record({ kind: fc.constant('bytes' as const), value: fc.uint8Array({ maxLength: 2000 }) }),
  fc.record({ kind: fc.constant('string' as const), value: fc.string({ unit: 'binary', maxLength: 500 }) }),
);
type Field = typeof field extends fc.Arbitrary<infer T> ? T : never;

function write(writer: ByteWriter, { kind, value }: Field): ByteWriter {
  switch (kind) {
    case 'u8':
      return writer.u8(value);
    case 'u32':
      return writer.u32(value);
    case 'u53':
      return writer.u53(value);
    case 'bytes':
      return writer.bytes(value);
    case 'string':
      return writer.string(value);
  }
}

function codeOf(read: () => unknown): string {
  try {
    read();
    return 'no error';
  } catch (error) {
    return error instanceof ChaosError ? error.code : String(error);
  }
}

describe('ByteWriter and ByteReader', () => {
  it('round-trip values for any initial capacity', async () => {
    await fc.assert(
      fc.property(fc.array(field), fc.integer({ min: 0, max: 300 }), (fields, capacity) => {
        const writer = new ByteWriter(capacity);
        for (const each of fields) {
          write(writer, each);
        }
        const length = writer.length;
        const bytes = writer.finish();
        expect(bytes).toHaveLength(length);
        const reader = new ByteReader(bytes);
        expect(fields.map(({ kind }) => reader[kind]())).toEqual(fields.map(({ value }) => value));
        reader.finish();
      }),
    );
  });

  it('reject input truncated at any offset', async () => {
    await fc.assert(
      fc.property(fc.array(field, { minLength: 1 }), fc.nat(), (fields, cut) => {
        const writer = new ByteWriter();
        for (const each of fields) {
          write(writer, each);
        }
        const whole = writer.finish();
        const reader = new ByteReader(whole.subarray(0, cut % whole.length));
        expect(codeOf(() => fields.map(({ kind }) => reader[kind]()))).toBe('malformed');
      }),
    );
  });

  it('throw only `malformed` on arbitrary input', async () => {
    const kinds = fc.array(fc.constantFrom('u8', 'u32', 'u53', 'bytes', 'string', 'finish'), { minLength: 1 });
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), kinds, (bytes, reads) => {
        const reader = new ByteReader(bytes);
        expect(['no error', 'malformed']).toContain(codeOf(() => reads.map((kind) => reader[kind]())));
      }),
    );
  });

  it('read a range of a larger array', () => {
    const outer = new Uint8Array([9, 9, 1, 2, 0, 0, 0, 3, 9]);
    const reader = new ByteReader(outer.subarray(2, 8));
    expect([reader.u8(), reader.u32(), reader.u8()]).toEqual([1, 2, 3]);
    reader.finish();
  });

  it('use a fixed layout', () => {
    const written = new ByteWriter(1)
      .u8(1)
      .u32(0x01020304)
      .u53(2 ** 40 + 5)
      .string('é')
      .raw(new Uint8Array([7]))
      .finish();
    expect([...written]).toEqual([1, 4, 3, 2, 1, 5, 0, 0, 0, 0, 1, 0, 0, 2, 0, 0, 0, 0xc3, 0xa9, 7]);
  });

  it('allow a length or checksum to be patched in later', () => {
    const bytes = new ByteWriter(0).u32(0).u8(5).finish();
    writeU32(bytes, 0, bytes.length);
    expect([...bytes]).toEqual([5, 0, 0, 0, 5]);
    expect(readU32(bytes, 1)).toBe(5 * 2 ** 24);
  });

  it('never modify bytes returned by finish', () => {
    const writer = new ByteWriter();
    const first = writer.string('first').finish();
    writer.string('begun, and given up').clear();
    const second = writer.u8(1).finish();
    expect(new ByteReader(first).string()).toBe('first');
    expect([...second]).toEqual([1]);
  });

  it('reject trailing bytes, integers above 2^53 and invalid UTF-8', () => {
    expect(codeOf(() => new ByteReader(new Uint8Array(1)).finish())).toBe('malformed');
    expect(codeOf(() => new ByteReader(new Uint8Array(8).fill(0xff)).u53())).toBe('malformed');
    expect(codeOf(() => new ByteReader(new Uint8Array([1, 0, 0, 0, 0xff])).string())).toBe('malformed');
  });

  it('preserve a byte order mark and reject lone surrogates', () => {
    expect(new ByteReader(new ByteWriter().string('\ufeffx').finish()).string()).toBe('\ufeffx');
    expect(codeOf(() => new ByteWriter().string('a\ud800b'))).toBe('malformed');
  });

  it('assert that integers are in range', () => {
    for (const value of [-1, 256, 1.5, Number.NaN]) {
      expect(() => new ByteWriter().u8(value)).toThrow('an integer from');
    }
    expect(() => new ByteWriter().u32(2 ** 32)).toThrow('an integer from');
    expect(() => new ByteWriter().u53(2 ** 53)).toThrow('an integer from');
  });
});
