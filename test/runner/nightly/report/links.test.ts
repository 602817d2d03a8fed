import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { withDirectory } from '../../../cli/command-line.ts';
import type { recordOf } from '../../many/records.ts';
import { loss, scriptedNightly } from '../scripted-nightly.ts';
import { signatureOf } from './fixtures.ts';

const pageIn = (folder: string) => readFileSync(join(folder, 'index.html'), 'utf8');

it('leads from a failure that has not recurred to its last night, and tells the nights of a day apart', () =>
  withDirectory(async (directory) => {
    const first = await scriptedNightly(directory, { failing: [1] });
    const { folder, summary } = await scriptedNightly(directory);
    expect(summary.valid).toBe(false);
    expect(pageIn(folder)).toContain(`<b id="failure-1"><a href="./../${basename(first.folder)}/index.html">`);
    const [date, time] = [first.summary.startedAt.slice(5, 10), first.summary.startedAt.slice(11, 16)];
    expect(pageIn(folder)).toContain(`<th>${summary.startedAt.includes(date) ? `${date} ${time}` : date}</th>`);
  }));

it('counts accepted runs apart from invalid ones, and lists them later', () =>
  withDirectory(async (directory) => {
    const onRun = (record: ReturnType<typeof recordOf>) =>
      record.index === 3 &&
      Object.assign(record, { valid: false, signatures: [signatureOf('crash')], folder: 'runs/3' });
    const accept = [{ signature: loss.id, reason: 'It is known.' }];
    const { folder, summary } = await scriptedNightly(directory, { failing: [0, 1], onRun, accept });
    expect(pageIn(folder)).toContain('Runs: 1 valid, 1 INVALID, 2 with an accepted failure');
    expect(summary.tests[0]!.reports.map(({ path }) => path.split('/')[1])).toEqual(['3', '0', '1']);
  }));
