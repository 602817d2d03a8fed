import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readRunToReplay } from '../../../src/controller/store/replay.ts';
import { readRunHistory, readTestRecord } from '../../../src/controller/store/run-folder.ts';
import { episodesOf } from '../../../src/history/events.ts';
import { renderRunReport } from '../../../src/report/write-report.ts';
import type { CheckedRun } from '../../../src/runner/run-result.ts';
import { runInProcess } from '../command-line.ts';

const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
const runsDir = ['--runs-dir', join(directory, 'runs')];
let original: CheckedRun;
let page: string;

function save(content: string): string {
  const path = join(directory, 'copy.html');
  writeFileSync(path, content);
  return path;
}

const replay = (path: string) => runInProcess(['replay', path, '--json', ...runsDir]);

beforeAll(async () => {
  const options = '--nemesis partition:shape=isolate-leader:at=1:for=2 --time-limit 4 --rate 20 --nodes 3 --seed 1';
  const { stdout } = await runInProcess([
    ...`run --backend sim --bug lost-ack --json ${options}`.split(' '),
    ...runsDir,
  ]);
  original = JSON.parse(stdout);
  page = readFileSync(original.report, 'utf8');
});
afterAll(() => rmSync(directory, { recursive: true }));

it('replays a simulated run from a copy of its report', async () => {
  const { status, stdout } = await replay(save(page));
  expect(status).toBe(1);
  expect(JSON.parse(stdout)).toMatchObject({ identical: 1, runs: [{ historySha256: original.historySha256 }] });
});

it('reads the episodes of a Docker run from its report', async () => {
  const { operations } = readRunHistory(original.folder);
  const stored = readTestRecord(original.folder);
  const test = { ...stored, options: { ...stored.options, backend: 'docker', latencyUs: null } } as const;
  const path = save(await renderRunReport(directory, { test, operations, results: original }, null));
  const plannedEpisodes = episodesOf(operations).map(({ episode }) => episode);
  expect(plannedEpisodes).toMatchObject([{ steps: [{ kind: 'nemesis', forMs: 2000 }, { kind: 'settle' }] }]);
  expect(readRunToReplay(path, {})).toMatchObject({
    test: { options: { plannedEpisodes } },
    results: { valid: false },
  });
});

it.each([
  ['is truncated', () => page.slice(0, -100), 'is truncated'],
  ['is another page', () => '<!doctype html><html></html>', 'is not the report of a finished run'],
  ['is a history', () => '{"index":0}\n', 'is not the report of a finished run'],
  ['has broken JSON', () => page.replace('"test":{', '"test":'), 'is not JSON'],
  ['has a path as a name', () => page.replaceAll('"bug":"lost-ack"', '"bug":"/../../x"'), 'invalid fields'],
])('refuses a file that %s', async (_, content, message) => {
  const { status, stdout } = await replay(save(content()));
  expect(stdout).toContain(message);
  expect(status).toBe(254);
});

it('does not load a module that a report names', async () => {
  const module = join(directory, 'evil.mjs');
  writeFileSync(module, `import { writeFileSync } from 'node:fs'; writeFileSync('${module}.ran', '');`);
  const { status, stdout } = await replay(save(page.replace('"module":null', `"module":"${module}"`)));
  expect(stdout).toContain(`--system ${module}`);
  expect(status).toBe(254);
  expect(readdirSync(directory)).not.toContain('evil.mjs.ran');
});

it('shrinks a report to one that links to it, and that replays alone', { tags: 'slow' }, async () => {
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
