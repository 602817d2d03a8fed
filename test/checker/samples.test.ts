import { join } from 'node:path';
import { expect, it } from 'vitest';
import { checkHistory } from '../../src/controller/check/check-history.ts';
import { readHistory } from '../../src/history/read-file.ts';
import { selectionOf } from './selection.ts';

// These small histories are in the formats of Porcupine and Jepsen. Unlike the corpus, they are
// part of the repository.
it.each([
  ['timed-out-cas.log', 'porcupine', 'cas-register', true],
  ['stale-read.log', 'porcupine', 'cas-register', false],
  ['concurrent-appends.txt', 'porcupine', 'kv-append', true],
  ['lost-append.txt', 'porcupine', 'kv-append', false],
  ['mutex-handover.edn', 'edn', 'mutex', true],
  ['mutex-two-holders.edn', 'edn', 'mutex', false],
  ['serial-appends.edn', 'edn', 'list-append', true],
  ['write-skew.edn', 'edn', 'list-append', false],
  ['aborted-read.edn', 'edn', 'rw-register', false],
])('%s is detected as %s, and its verdict as %s is %s', (file, expectedFormat, model, valid) => {
  const { format, operations } = readHistory(join(import.meta.dirname, 'samples', file));
  expect(format).toBe(expectedFormat);
  const results = checkHistory(operations, { ...selectionOf(model), format });
  expect(results.valid).toBe(valid);
  expect(results.anomalies.length === 0).toBe(valid);
});
