// @module-tag slow

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import axe from 'axe-core';
import type { Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { packRows } from '../../../src/report/explanation/run-rows.ts';
import { renderReport } from '../../../src/report/page.ts';
import type { DiagramRow } from '../../../src/system/explanation.ts';
import { type OpenedPage, SharedPage, type ViewOptions } from '../../support/browser.ts';
import { needsChromium } from '../../support/needs.ts';
import { reportInput } from '../fixture-input.ts';
import { lostRun } from '../fixture-run.ts';

const chromiumPath = needsChromium();
const hostile = `</script></svg><img src=x onerror="document.title='broken'">${'W'.repeat(200)}`;
const longNames = ['inventory-database-primary', 'inventory-database-replica'];

function row(seconds: number, text: string, more: Partial<DiagramRow> = {}): DiagramRow {
  return { timeNs: Math.round(seconds * 1e9), kind: 'event', nodes: ['n1'], text, priority: 2, ...more };
}

/**
 * A page whose cause is far down in its explanation, and whose run has a row every 50 ms, with n1
 * down from 2 s to 15 s.
 */
function render(): string {
  const cause = row(9, 'n1 responds too early', { isViolation: true, client: 'response' });
  const request = {
    kind: 'message',
    from: 'n2',
    source: `src/${hostile}.ts:7`,
    headers: [['x-key', hostile]],
  } as const;
  const filler = Array.from({ length: 50 }, (_, at) => row(8 + at / 100, `before ${at}`));
  const rows = [row(7, hostile, request), ...filler, cause, row(9, 'at the same time'), row(9.5, 'the read')];
  const kinds: Record<number, 'crash' | 'start'> = { 40: 'crash', 300: 'start' };
  const wholeRun = Array.from({ length: 400 }, (_, at) => {
    const kind = kinds[at] ?? 'event';
    return [row(at / 20, `step ${at}`, { kind }), row(at / 20 + 0.01, `heartbeat ${at}`, { priority: 6 })];
  });
  const run = lostRun();
  const options = { ...run.test.options, system: { ...run.test.options.system, dependencies: longNames } };
  const input = reportInput({ ...run, test: { ...run.test, options } });
  const sample = { packed: packRows(wholeRun.flat()), momentsNs: [5e9], radiusNs: { important: null, routine: 1e9 } };
  const explanations = [{ rows, cause, omitted: { messages: 12, others: 0 } }];
  return renderReport({ ...input, explanations, runRows: { ...input.runRows, ...sample } });
}

describe.skipIf(chromiumPath === false)('the diagram in a browser', () => {
  let browser: SharedPage;
  let folder = '';

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'diagram-'));
    await writeFile(join(folder, 'report.html'), render());
    browser = await SharedPage.launch(chromiumPath);
  });

  afterAll(async () => {
    await browser.close();
    await rm(folder, { recursive: true });
  });

  async function open(fragment: string, view: ViewOptions = {}): Promise<OpenedPage> {
    const address = pathToFileURL(join(folder, 'report.html')).href;
    const opened = await browser.open(`${address}${fragment}`, view, address);
    await current(opened.page).waitFor();
    return opened;
  }

  const current = (page: Page) => page.locator('#diagram-steps [aria-current]');
  const row = (page: Page, text: string) => page.locator('#diagram-steps li', { hasText: text });
  const parameter = (page: Page, name: string) =>
    page.evaluate(`new URLSearchParams(location.hash.slice(1)).get('${name}')`);
  const boxOf = async (locator: Locator) => (await locator.boundingBox()) ?? expect.fail('the element is hidden');

  async function expectInSight(page: Page, locator: Locator): Promise<void> {
    const outer = await boxOf(page.locator('#diagram-steps'));
    const inner = await boxOf(locator);
    expect(inner.y).toBeGreaterThanOrEqual(outer.y);
    expect(inner.y + inner.height).toBeLessThanOrEqual(outer.y + outer.height + 1);
  }

  it.each([
    [1280, 'light'],
    [1280, 'dark'],
    [390, 'light'],
    [390, 'dark'],
  ] as const)('shows the cause, and hostile text as text (%d px, %s)', async (width, colorScheme) => {
    const { page, errors } = await open('', { width, colorScheme });
    // The cursor begins at the client's operation, which is an earlier row here.
    expect(await current(page).textContent()).toContain('before 49');
    await expectInSight(page, row(page, 'Cause n1 responds too early'));
    expect(await page.locator('#diagram svg').isVisible()).toBe(width > 390);
    expect(await page.locator('#diagram-note').textContent()).toContain('Not shown: 12 messages');
    expect(await page.locator('#diagram .source').textContent()).toBe(`src/${hostile}.ts:7`);
    const header = page.locator('#diagram details code');
    expect(await header.isVisible()).toBe(false);
    await page.locator('#diagram summary').click();
    expect(await header.textContent()).toBe(`x-key: ${hostile}`);
    expect(await parameter(page, 'at')).toBeNull();
    expect(await page.evaluate('[document.images.length, document.documentElement.scrollWidth]')).toEqual([0, width]);
    await page.evaluate(axe.source);
    const violations = `axe.run('#diagram').then(({ violations }) => violations.map(({ id, nodes }) => id + nodes[0].html))`;
    expect(await page.evaluate(violations)).toEqual([]);
    expect(errors).toEqual([]);
  });

  it.each([1280, 390])('moves the cursor on a click and with the arrow keys (%d px)', async (width) => {
    const { page } = await open('', { width });
    await row(page, 'at the same time').click();
    expect([await parameter(page, 'at'), await parameter(page, 'item')]).toEqual(['9', 'A1']);
    expect(await current(page).textContent()).toContain('at the same time');
    await page.keyboard.press('ArrowDown');
    expect(await parameter(page, 'at')).toBe('9.5');
    await page.selectOption('#diagram-view', '');
    expect(await current(page).textContent()).toContain('step 190');
    await page.selectOption('#diagram-view', 'A1');
    expect(await current(page).textContent()).toContain('Cause');
  });

  it.each([1280, 390])('follows the cursor without scrolling the page (%d px)', async (width) => {
    const { page } = await open('#at=1&item=F1', { width });
    expect(await current(page).textContent()).toContain('step 20');
    const top = await page.evaluate('scrollY');
    await page.evaluate(
      `history.replaceState(null, '', '#from=18&to=19'); dispatchEvent(new HashChangeEvent('hashchange'))`,
    );
    expect(await current(page).textContent()).toContain('step 360');
    await expectInSight(page, current(page));
    expect(await page.evaluate('scrollY')).toBe(top);
    await page.getByRole('button', { name: 'Earlier steps' }).click();
    expect(await current(page).textContent()).toContain('step 239');
    expect(await parameter(page, 'from'), 'the range follows the cursor').toBe('11.45');
  });

  it('shows routine steps on demand, and reports where they are left out', async () => {
    const { page } = await open('#at=12');
    expect(await row(page, 'heartbeat').count()).toBe(0);
    await page.check('#diagram-routine');
    expect(await row(page, 'heartbeat 240').count()).toBe(1);
    expect(await parameter(page, 'routine')).toBe('1');
    expect(await page.locator('#diagram-summary').textContent()).toContain(
      'Routine steps at 12 s are not in this page',
    );
  });

  it('dashes a lifeline from an earlier crash until the restart, and keeps long names apart', async () => {
    const { page } = await open('#at=15');
    const down = await boxOf(page.locator('#diagram line.down'));
    const restart = await boxOf(current(page));
    expect(down.y).toBeLessThan((await boxOf(page.locator('#diagram li').first())).y);
    expect(Math.abs(down.y + down.height - restart.y - restart.height / 2)).toBeLessThan(4);
    const overflowing = `[...document.querySelectorAll('#diagram .names span')].filter((name) => name.scrollWidth > name.clientWidth).length`;
    expect(await page.evaluate(overflowing)).toBe(0);
  });

  it('keeps the lines beside their rows when a row grows', async () => {
    const { page } = await open('');
    await page.locator('#diagram summary').click();
    const offset = async () =>
      (await boxOf(page.locator('#diagram circle').last())).y - (await boxOf(row(page, 'the read'))).y;
    await expect.poll(offset).toBeCloseTo(8, -1);
  });
});
