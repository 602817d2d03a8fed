import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { needsLinux } from '../../support/needs.ts';
import { run, runInProcess, withDirectory } from '../command-line.ts';

const line = (operation: object, index: number): string => JSON.stringify({ index, ...operation });
const historyOf = (...operations: object[]): string => `${operations.map(line).join('\n')}\n`;

const write = (value: unknown, process = 0): object[] =>
  ['invoke', 'ok'].map((type) => ({ type, process, f: 'write', value }));

const read = (value: unknown, process = 1): object[] => [
  { type: 'invoke', process, f: 'read', value: null },
  { type: 'ok', process, f: 'read', value },
];

const valid = historyOf(...write(1), ...read(1));

/** Runs `check FILE --report` on a history; `page` is null if none was written. */
async function report(history: string, reportPath: (directory: string) => string, ...args: string[]) {
  return await withDirectory(async (directory) => {
    const file = join(directory, 'history.jsonl');
    writeFileSync(file, history);
    const path = reportPath(directory);
    const result = await runInProcess(['check', file, '--report', path, ...args]);
    const page = path.endsWith('.html') && existsSync(path) ? readFileSync(path, 'utf8') : null;
    return { ...result, page, history: readFileSync(file, 'utf8') };
  });
}

const textOf = (page: string | null): string =>
  (page ?? '').replaceAll(/<style>[\s\S]*<\/style>|<[^>]*>/g, ' ').replaceAll(/\s+/g, ' ');
const inDirectory = (directory: string): string => join(directory, 'out.html');

const stale = historyOf(...write(1), ...write(2), ...read(1));
const xssPayload = `</script><img src=x onerror="document.title='broken'">`;

describe('check --report', () => {
  it.each<[string, (time: number) => number | string]>([
    ['small integers', (time) => time],
    ['Unix milliseconds', (time) => 1_700_000_000_000 + time],
    ['dates', (time) => `2026-01-31T12:00:00.0${time}Z`],
  ])('quotes times as the file has them: %s', async (kind, at) => {
    const calls = [...write(1), ...write(2), ...read(1)].map((each, index) => ({ ...each, time: at(10 + 10 * index) }));
    const { stdout, page } = await report(historyOf(...calls), inDirectory);
    expect(textOf(stdout)).toContain(`had completed at time ${at(40)}, before it began at time ${at(50)}`);
    expect(textOf(page)).toContain(`${at(30)} – ${at(40)}`);
    if (kind === 'small integers') {
      expect(stdout + textOf(page)).not.toMatch(/0\.000 s| 0 ms/);
    }
  });

  it('shows the longest linearizable prefix, and the operation that cannot follow it', async () => {
    const { status, stdout, page } = await report(stale, inDirectory);
    expect([status, stdout.slice(0, 7)]).toEqual([1, 'INVALID']);
    expect(textOf(page)).toContain('2 write(2) the newer value client 1 read() → 1 impossible');
  });

  it('also writes a report for valid and unknown histories, and prints one JSON document', async () => {
    const good = await report(valid, inDirectory, '--json');
    expect(JSON.parse(good.stdout)).toMatchObject({ valid: true });
    expect(good.page).toContain('✓ valid');
    const unknown = await report(historyOf(...write(1)).split('\n')[0] ?? '', inDirectory);
    expect([unknown.status, unknown.page?.includes('? unknown')]).toEqual([2, true]);
  });

  it('escapes HTML in the history', async () => {
    const { page } = await report(historyOf(...write('a'), ...read(xssPayload)), inDirectory);
    expect(page).toContain('&lt;img src=x');
    expect(page).not.toContain('<img');
  });

  it.each([
    ['a folder that does not exist', (directory: string) => join(directory, 'none', 'out.html')],
    ['a folder', (directory: string) => directory],
    ['the history itself', (directory: string) => join(directory, 'history.jsonl')],
  ])('rejects %s before checking, and changes nothing', async (_, reportPath) => {
    const { status, stdout, stderr, history } = await report(stale, reportPath);
    expect([status, stdout, history]).toEqual([254, '', stale]);
    expect(stderr).toContain('report');
  });

  it.skipIf(!needsLinux('/dev/full'))('keeps the verdict if the report hits a full disk', async () => {
    const bad = await report(stale, () => '/dev/full');
    expect([bad.status, bad.stdout.slice(0, 7)]).toEqual([1, 'INVALID']);
    const good = await report(valid, () => '/dev/full');
    expect([good.status, good.stdout.slice(0, 6)]).toEqual([255, 'FAILED']);
    expect(good.stdout).toContain('The history is valid');
    const asJson = await report(valid, () => '/dev/full', '--json');
    expect(JSON.parse(asJson.stdout)).toMatchObject({ status: 255, valid: true });
  });

  it('includes the command that reruns the check', { tags: 'slow' }, async () => {
    await withDirectory(async (directory) => {
      const file = join(directory, 'history.jsonl');
      writeFileSync(file, valid);
      await run(['check', file, '--report', inDirectory(directory)]);
      const page = readFileSync(inDirectory(directory), 'utf8');
      expect(textOf(page)).toMatch(/Reproduce raft-chaos check \S+history\.jsonl /);
    });
  });

  it('stays small with 20,000 operations', { tags: 'slow' }, async () => {
    const many = Array.from({ length: 10_000 }, (_, value) => write(value)).flat();
    const { page } = await report(historyOf(...many, ...read(7)), inDirectory);
    expect(page).toContain('returned 7');
    expect(page?.length).toBeLessThan(500_000);
  });
});
