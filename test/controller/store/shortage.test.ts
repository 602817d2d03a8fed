import { statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { shortageFinder } from '../../../src/controller/store/shortage.ts';
import { withDirectory } from '../../cli/command-line.ts';

it('keeps room on the disk for the traces, which are collected only after the load', () =>
  withDirectory(async (folder) => {
    const { blocks, bsize } = statfsSync(folder);
    const historyBytes = 1000;
    writeFileSync(join(folder, 'history.jsonl'), ' '.repeat(historyBytes));
    const shortageWith = (tracedNodeCount: number) =>
      Array.from({ length: 200 }, shortageFinder(folder, { tracedNodeCount, usesTmpdir: false })).find(Boolean);

    expect(shortageWith(5)).toBeUndefined();
    expect(shortageWith((blocks * bsize) / historyBytes)).toContain('--runs-dir');
  }));
