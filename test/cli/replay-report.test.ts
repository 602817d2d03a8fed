import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readRunToReplay } from '../../src/controller/store/replay.ts';
import { readRunHistory, readTestRecord } from '../../src/controller/store/run-folder.ts';
import { extractFaultPlan } from '../../src/nemesis/plan.ts';
import { renderRunReport } from '../../src/report/write-report.ts';
import { directory, original, page, replay, save, setUp } from './replay-report.fixtures.ts';

setUp();

it('replays a simulated run from a copy of its report', async () => {
  const { status, stdout } = await replay(save(page));
  expect(status).toBe(1);
  expect(JSON.parse(stdout)).toMatchObject({ identical: 1, runs: [{ historySha256: original.historySha256 }] });
});

it('reads the faults of a Docker run from its report', async () => {
  const { operations } = readRunHistory(original.folder);
  const stored = readTestRecord(original.folder);
  const test = { ...stored, options: { ...stored.options, backend: 'docker', latencyUs: null } } as const;
  const path = save(await renderRunReport(directory, { test, operations, results: original }, null));
  const faults = extractFaultPlan(operations);
  expect(faults).toHaveLength(1);
  expect(readRunToReplay(path, {})).toMatchObject({ faults, results: { valid: false } });
});

it.each([
  ['is truncated', () => page.slice(0, -100), 'is truncated'],
  ['is another page', () => '<!doctype html><html></html>', 'is not the report of a finished run'],
  ['is a history', () => '{"index":0}\n', 'is not the report of a finished run'],
  ['has broken JSON', () => page.replace('{"test":{', '{"test":'), 'is not JSON'],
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
