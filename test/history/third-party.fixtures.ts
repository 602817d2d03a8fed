import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import type { HistoryFormat } from '../../src/history/formats/format.ts';
import { readHistory } from '../../src/history/read-file.ts';

export let folder: string;

export function setUp(): void {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'raft-chaos-foreign-'));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
}

export function read(text: string | Uint8Array, format: HistoryFormat | 'auto' = 'auto') {
  const path = join(folder, 'history');
  writeFileSync(path, text);
  return readHistory(path, format);
}
