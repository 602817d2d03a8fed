import { join } from 'node:path';
import { expect, it } from 'vitest';
import { FileStory } from '../../../src/simulator/tracing/file-story.ts';
import { type HostedRun, runHosted, withProgramFiles } from '../../support/hosted-world.ts';

/** Returns the story of a program's file operations. Each step begins with its weight, and the anomaly is about `k7`. */
async function storyOf(code: string, run: HostedRun = {}): Promise<readonly string[]> {
  const story = new FileStory((text) => text.includes('k7'), []);
  const steps: string[] = [];
  const traced = (line: string): void => {
    const step = story.stepOf(0, JSON.parse(line));
    if (step !== null) steps.push(`${step.weight} ${step.words}`);
  };
  const files = { 'package.json': '{}', 'main.js': `const fs = require('fs'); setInterval(() => {}, 1000); ${code}` };
  await withProgramFiles(files, (folder) => runHosted({ n1: join(folder, 'main.js') }, { ...run, traced }));
  return steps;
}

it('tells that a file was renamed without a sync, and what the next start reads', async () => {
  const code = `
    fs.readFileSync('package.json');
    if (fs.existsSync('/data/db')) fs.readFileSync('/data/db');
    else fs.promises.writeFile('/data/new', '["k7"]').then(() => fs.promises.rename('/data/new', '/data/db'));`;
  expect(await storyOf(code, { endsMs: { n1: [100, 'crash'] } })).toEqual([
    '5 n1 opens /data/new as an empty file',
    '2 n1 writes 6 bytes to /data/new: ["k7"]',
    '2 n1 renames /data/new to /data/db without having synced its contents',
    '2 n1 reads 6 bytes from /data/db, whose last changes were never synced: ["k7"]',
  ]);
});

it('tells syncs and errors, and shows no binary data', async () => {
  const code = `
    fs.writeFileSync('/data/new', Buffer.alloc(3), { flush: true });
    fs.renameSync('/data/new', '/data/db');
    fs.readFile('/data/new', () => {});`;
  expect(await storyOf(code)).toEqual([
    '5 n1 opens /data/new as an empty file',
    '5 n1 writes 3 bytes to /data/new',
    '5 n1 syncs /data/new',
    '5 n1 renames /data/new to /data/db',
    '5 n1 opens /data/new, which fails: ENOENT',
  ]);
});

it('tells a call that was under way when the power was cut', async () => {
  const code = "fs.fsync(fs.openSync('/data/db', 'w'), () => {});";
  const steps = await storyOf(code, { endsMs: { n1: [0.15, 'powerLoss'] } });
  expect(steps[1]).toBe('2 n1 syncs /data/db, but ends before the call returns');
});
