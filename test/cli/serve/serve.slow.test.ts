import { rmSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import type { AxeResults } from 'axe-core';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SharedPage } from '../../support/browser.ts';
import { needsChromium } from '../../support/needs.ts';
import { begin, end, server, setUp, valid } from './serve.fixtures.ts';

setUp();

const chromiumPath = needsChromium();

describe.skipIf(chromiumPath === false)('in a browser', () => {
  let browser: SharedPage;

  beforeAll(async () => {
    browser = await SharedPage.launch(chromiumPath);
  });
  afterAll(() => browser.close());

  async function open(path: string, width = 1280, colorScheme: 'light' | 'dark' = 'light'): Promise<Page> {
    return (await browser.open(server.url + path, { width, colorScheme })).page;
  }

  /** Checks that the page does not scroll sideways and is accessible. */
  async function expectSound(page: Page): Promise<void> {
    const { width } = page.viewportSize() ?? { width: 0 };
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
    // The page's policy forbids other scripts, so the accessibility checker is injected through the
    // browser's debugging interface.
    await page.evaluate(await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
    const { violations } = await page.evaluate<AxeResults>('axe.run()');
    expect(violations.map(({ impact, id, nodes }) => `${impact} ${id}: ${nodes[0]?.html}`)).toEqual([]);
  }

  it.each([
    [1280, 'light'],
    [390, 'dark'],
  ] as const)('keeps the selection while a running test becomes its report, at %i px', async (width, colorScheme) => {
    const run = begin('live', 200);
    const page = await open('', width, colorScheme);
    await expectSound(page);
    await page.click('a[href*="/live/"]');
    await page.uncheck('#refresh');
    await expectSound(page);
    await page.getByRole('button', { name: 'Zoom in' }).click();
    const selected = await page.evaluate<string>('location.hash');
    expect(selected).toMatch(/from=.*to=/);
    end(run);
    await page.check('#refresh');
    await page.locator('.badge.valid').waitFor();
    expect(await page.evaluate('location.hash')).toBe(selected);
    rmSync(dirname(run.folder), { recursive: true });
  });

  it('lets the scripts of a report draw charts, but not read other runs', async () => {
    const page = await open(`${valid}/report.html`);
    expect(await page.evaluate('raftChaos.charts.latency !== undefined')).toBe(true);
    expect(await page.evaluate('self.origin')).toBe('null');
    const asked = `fetch('${server.url}').then(() => 'read', () => 'refused')`;
    expect(await page.evaluate(asked)).toBe('refused');
  });
});
