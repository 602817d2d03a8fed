import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { historyOf, inDirectory, read, report, textOf, valid, write } from './check-report.fixtures.ts';

const stale = historyOf(...write(1), ...write(2), ...read(1));
const xssPayload = `</script><img src=x onerror="document.title='broken'">`;

describe('check --report', () => {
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

  it.skipIf(!existsSync('/dev/full'))('keeps the verdict if the report hits a full disk', async () => {
    const bad = await report(stale, () => '/dev/full');
    expect([bad.status, bad.stdout.slice(0, 7)]).toEqual([1, 'INVALID']);
    const good = await report(valid, () => '/dev/full');
    expect([good.status, good.stdout.slice(0, 6)]).toEqual([255, 'FAILED']);
    expect(good.stdout).toContain('The history is valid');
    const asJson = await report(valid, () => '/dev/full', '--json');
    expect(JSON.parse(asJson.stdout)).toMatchObject({ status: 255, valid: true });
  });
});
