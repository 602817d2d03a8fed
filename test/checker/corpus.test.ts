import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { Validity } from '../../src/checker/verdict.ts';
import { checkHistory } from '../../src/controller/check/check-history.ts';
import type { HistoryFormat } from '../../src/history/formats/format.ts';
import { readHistory } from '../../src/history/read-file.ts';
import { needsCorpus } from '../support/needs.ts';
import { selectionOf } from './selection.ts';

interface Entry {
  readonly file: string;
  readonly format: HistoryFormat;
  readonly model: string;
  readonly valid: Validity;
  readonly options?: {
    readonly initial?: unknown;
    readonly 'nil-read'?: 'absent' | 'unknown';
    readonly 'failed-cas'?: 'value-differed' | 'never-happened';
  };
}

const corpus = needsCorpus();

/**
 * Verdicts that differ from those of the history's source, with reason: see
 * test/checker/elle/README.md.
 */
const verdictOverrides: Readonly<Record<string, Validity>> = { 'elle-cli/rw-register.edn': false };

describe.skipIf(corpus === false)('histories with known verdicts', () => {
  // Skipped histories are still read once.
  const entries = (corpus === false ? '' : readFileSync(`${corpus}/manifest.jsonl`, 'utf8'))
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Entry);

  it('gives the known verdict for each', { tags: 'integration' }, () => {
    const counts: Record<string, number> = {};
    let checkMs = 0;
    for (const { file, format, model, valid, options = {} } of entries) {
      const { operations } = readHistory(`${corpus}/${file}`, format);
      const { initial, 'nil-read': nilRead, 'failed-cas': failedCas } = options;
      const request = {
        ...(initial === undefined ? {} : { initial }),
        ...(nilRead === undefined ? {} : { nilRead }),
        ...(failedCas === undefined ? {} : { failedCas }),
      };
      const start = performance.now();
      const results = checkHistory(operations, { ...selectionOf(model), format, ...request });
      checkMs += performance.now() - start;
      const expected = verdictOverrides[file] ?? valid;
      expect([file, results.valid]).toEqual([file, expected]);
      if (expected === false) {
        expect(results.anomalies.length).toBeGreaterThan(0);
      }
      counts[model] = (counts[model] ?? 0) + 1;
    }
    const named = Object.entries(counts).map(([model, count]) => `${count} ${model}`);
    console.info(`corpus: ${entries.length} histories (${named.join(', ')}), checked in ${Math.round(checkMs)} ms`);
  });

  it('detects the format of each', () => {
    for (const { file, format } of entries) {
      expect([file, readHistory(`${corpus}/${file}`).format]).toEqual([file, format]);
    }
  });
});
