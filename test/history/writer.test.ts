import { expect, it } from 'vitest';
import type { Clock } from '../../src/base/ports/clock.ts';
import { noteSecret, withSecrets } from '../../src/base/secrets/secrets.ts';
import type { NewOperation } from '../../src/history/operation.ts';
import { HistoryWriter } from '../../src/history/writer.ts';

const long = `start${'y'.repeat(100_000)}end`;
const shortened = expect.stringMatching(/^starty{4000,5000} … y{4000,5000}end$/);

/** Returns the operation as it is stored, which must be as the checkers get it. */
function store(operation: NewOperation): unknown {
  let line = '';
  const writer = new HistoryWriter({ append: (text) => (line += text), close() {} }, { nowNs: () => 0 } as Clock, 0);
  writer.append(operation);
  expect(writer.operations).toEqual([JSON.parse(line)]);
  return JSON.parse(line);
}

it("shortens a client's error, but not its key or value", () => {
  const operation = { type: 'info', process: 0, f: 'write', key: long, value: long } as const;
  expect(store({ ...operation, error: { code: 'error', message: long } })).toMatchObject({
    ...operation,
    error: { message: shortened },
  });
});

it('shortens the texts of a fault, but not its target', () => {
  const value = { evidence: [long], target: { file: long } };
  expect(store({ type: 'invoke', process: 'nemesis', f: 'start-own', value })).toMatchObject({
    value: { evidence: [shortened], target: { file: long } },
  });
});

it('leaves no part of a secret at the cut', () =>
  withSecrets({ declared: [], common: [] }, async () => {
    const secret = 'QZQZQZQZQZQZQZQZ';
    noteSecret(secret, true);
    const message = `${'y'.repeat(4990)}${secret}${long}`;
    const stored = store({ type: 'info', process: 0, f: 'read', error: { code: 'error', message } });
    expect(JSON.stringify(stored)).not.toContain('QZ');
  }));
