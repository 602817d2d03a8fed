import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';

export type NamedBytes = Readonly<Record<string, Uint8Array>>;

export function mapValues<From, To>(values: Readonly<Record<string, From>>, convert: (value: From) => To) {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, convert(value)]));
}

const pathOf = (name: string) => join(import.meta.dirname, `${name}.json`);
const toHex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');

export function readGolden(name: string): NamedBytes {
  return mapValues(
    JSON.parse(readFileSync(pathOf(name), 'utf8')),
    (hex: string) => new Uint8Array(Buffer.from(hex, 'hex')),
  );
}

/**
 * Compares bytes with a golden file, whose name has the format's version. It is no vitest snapshot,
 * because `vitest -u` would overwrite that. A new version is recorded once, and fails that run.
 */
export function expectGolden(name: string, actual: NamedBytes): void {
  if (!existsSync(pathOf(name))) {
    writeFileSync(pathOf(name), `${JSON.stringify(mapValues(actual, toHex), null, 2)}\n`);
    throw new Error(`recorded ${pathOf(name)}: commit it, and describe the upgrade in the changelog`);
  }
  const advice = `${name} is frozen: undo the change, or give the format a new version`;
  expect(mapValues(actual, toHex), advice).toEqual(mapValues(readGolden(name), toHex));
}
