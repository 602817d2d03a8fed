import { cpSync, readFileSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { listFilesRecursive } from '../../../src/base/real/folder-files.ts';
import { finalizeNightly, tallyNightly } from '../../../src/runner/nightly/finalize.ts';
import { createNightly, readNightly } from '../../../src/runner/nightly/folder.ts';
import { mergeShards } from '../../../src/runner/nightly/merge.ts';
import { runInProcess, withDirectory, writeFiles } from '../../cli/command-line.ts';
import { recordOf, undecided, writeRecords } from '../many/records.ts';
import { signatureOf, storedManifest } from './report/fixtures.ts';

it('drops the bulk of old valid runs, and nothing else', { tags: 'integration' }, () =>
  withDirectory(async (nightlyDir) => {
    const args = 'run --backend sim --nemesis none --nodes 1 --time-limit 1 --seed 1 --json'.split(' ');
    const result = JSON.parse((await runInProcess([...args, '--runs-dir', join(nightlyDir, 'mine')])).stdout);
    const output = { nightlyDir, accept: [] };
    const begin = (night: number) => createNightly(nightlyDir, { ...storedManifest, id: `${night}` }).folder;
    const end = (folder: string) =>
      finalizeNightly(tallyNightly(readNightly(folder)), { wasInterrupted: false }, output);

    const old = begin(1);
    const verdicts = {
      valid: {},
      invalid: { valid: false, signatures: [signatureOf('loss')] },
      unknown: undecided(),
      mislabelled: {},
      linked: {},
    };
    const records = Object.entries(verdicts).map(([name, verdict], index) => {
      const folder = join(old, 'runs', name);
      cpSync(result.folder, folder, { recursive: true });
      return recordOf('a', { ...verdict, index, folder: `runs/${name}` });
    });
    writeRecords({ folder: old, records });
    cpSync(result.folder, join(old, 'runs/unlisted'), { recursive: true });
    renameSync(join(old, 'runs/linked'), join(old, 'elsewhere'));
    symlinkSync(join(old, 'elsewhere'), join(old, 'runs/linked'));
    writeFiles(old, {
      'runs/valid/nodes/n1/notes.log': 'mine',
      'runs/mislabelled/results.json': JSON.stringify({ ...result, valid: false }),
    });
    end(old);

    const paths = () => listFilesRecursive(old).map(({ path }) => path);
    const before = paths();
    for (let night = 2; night <= 7; night++) {
      end(begin(night));
    }
    expect(paths()).toEqual(before);

    end(begin(8));
    expect(before.filter((path) => !paths().includes(path))).toEqual([
      'runs/valid/history.jsonl',
      'runs/valid/nodes/n1/stdout.log',
      'runs/valid/nodes/n1/stdout.origins.jsonl',
    ]);
    const page = readFileSync(join(old, 'runs/valid/report.html'), 'utf8');
    expect([page.includes('--seed 1'), page.includes('href=')]).toEqual([true, false]);
    expect(mergeShards([readNightly(old)], output).summary.tests[0]?.counts.valid).toBe(3);
  }),
);
