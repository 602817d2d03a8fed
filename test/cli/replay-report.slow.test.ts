import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess } from './command-line.ts';
import { page, replay, runsDir, save, setUp } from './replay-report.fixtures.ts';

setUp();

it('shrinks a report to one that links to it, and that replays alone', async () => {
  const { run } = JSON.parse(
    (await runInProcess(['shrink', save(page), '--budget', '10', '--json', ...runsDir])).stdout,
  );
  const shrunk = readFileSync(run.report, 'utf8');
  const [, link = ''] = /<b>Shrunk<\/b> from <a href="([^"]*)"/.exec(shrunk) ?? [];
  expect(link).toBe('./../../../copy.html');
  expect(existsSync(join(dirname(run.report), link))).toBe(true);
  const replayed = JSON.parse((await replay(save(shrunk))).stdout);
  expect(replayed).toMatchObject({ identical: 1, historySha256: run.historySha256 });
  expect(readFileSync(replayed.runs[0].report, 'utf8')).toContain('<b>Shrunk</b> from the original run');
});
