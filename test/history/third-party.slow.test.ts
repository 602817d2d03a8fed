import { describe, expect, it } from 'vitest';
import { read, setUp } from './third-party.fixtures.ts';

setUp();

describe('Jepsen EDN', () => {
  it('reads a line of any length in chunks', () => {
    const pair = '{:type :invoke, :process 0, :f :read, :value nil} {:type :ok, :process 0, :f :read, :value "é€"} ';
    const { operations } = read(`[${pair.repeat(30_000)}]`);
    expect(operations).toHaveLength(60_000);
    expect(operations.every(({ type, value }) => value === (type === 'ok' ? 'é€' : null))).toBe(true);
  });
});

describe("Jepsen's operations in JSON", () => {
  it('reads a line of any length in chunks', () => {
    const pair = '{"type":"invoke","process":0,"f":"é\\\\"},{"type":"ok","process":0,"f":"é\\\\"}';
    const { operations } = read(`[${Array(30_000).fill(pair).join(',')}]`);
    expect(operations).toHaveLength(60_000);
  });
});
