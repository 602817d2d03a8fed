import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import axe from 'axe-core';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import { checkRegister } from '../../src/checker/linearizability/register.ts';
import { renderHistoryReport } from '../../src/report/history-page.ts';
import type { ImportedHistory } from '../../src/report/input.ts';
import { renderJunit } from '../../src/report/junit.ts';
import { renderNightlyJunit } from '../../src/report/nightly/junit.ts';
import { renderNightlyReport } from '../../src/report/nightly/page.ts';
import { renderReport } from '../../src/report/page.ts';
import { ok, recorded } from '../checker/linearizability/histories.ts';
import { type OpenedPage, SharedPage } from '../support/browser.ts';
import { isLong } from '../support/long.ts';
import { needsChromium } from '../support/needs.ts';
import { reportInput } from './fixture-input.ts';
import { emptyRun, hostileRun, lostRun, validRun } from './fixture-run.ts';
import { failingNightly, hostileNightly, pastNightlyRuns } from './nightly/fixtures.ts';

const chromiumPath = needsChromium();
const HOSTILE = `</script></style></svg><img src=x onerror="document.title='broken'">`;

const PAGES = {
  invalid: renderReport(reportInput(lostRun())),
  valid: renderReport(reportInput(validRun(), { traces: new Map() })),
  large: renderReport(reportInput(lostRun(1000))),
  hostile: renderReport(reportInput(hostileRun(HOSTILE))),
  stale: renderHistoryReport(staleHistory()),
  empty: renderReport(reportInput(emptyRun(), { traces: new Map(), files: [] })),
  nightly: renderNightlyReport(failingNightly(), pastNightlyRuns(), 'nightly-runs/1'),
  hostileNightly: renderNightlyReport(
    hostileNightly(HOSTILE),
    pastNightlyRuns(hostileNightly(HOSTILE)),
    'nightly-runs/1',
  ),
};

/** One of fifty clients reads a value that was replaced long before. */
function staleHistory(): ImportedHistory {
  const writes = Array.from({ length: 50 }, (_, value) => ok('write', value));
  const operations = recorded(...writes, ok('read', 7));
  const results = analyzeHistory(operations, { linearizability: checkRegister });
  return { name: 'stale.jsonl', format: 'jsonl', command: 'raft-chaos check', warnings: [], results, operations };
}

describe.skipIf(!isLong || chromiumPath === false)('the report in a browser', () => {
  let browser: SharedPage;
  let folder = '';

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'report-page-'));
    for (const [name, text] of Object.entries(PAGES)) await writeFile(join(folder, `${name}.html`), text);
    browser = await SharedPage.launch(chromiumPath);
  });

  afterAll(async () => {
    await browser.close();
    await rm(folder, { recursive: true });
  });

  function open(name: keyof typeof PAGES, width: number, colorScheme: 'light' | 'dark' = 'light'): Promise<OpenedPage> {
    return browser.open(pathToFileURL(join(folder, `${name}.html`)).href, { width, colorScheme });
  }

  for (const name of Object.keys(PAGES) as (keyof typeof PAGES)[]) {
    it.each([1280, 390])(`opens (${name}) without errors at a width of %d pixels`, async (width) => {
      const { page, errors: troubles } = await open(name, width);
      expect(troubles).toEqual([]);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
    });
  }

  it.each(['light', 'dark'] as const)('draws its charts in %s colours', async (scheme) => {
    const { page } = await open('invalid', 1280, scheme);
    for (const id of ['throughput', 'latency', 'quantiles'])
      expect(await distinctColours(page, id)).toBeGreaterThan(20);
  });

  it('draws the trends of recent nightly runs', async () => {
    const { page } = await open('nightly', 1440, 'dark');
    for (const id of ['verdicts', 'recovery', 'kind-0']) expect(await distinctColours(page, id)).toBeGreaterThan(10);
  });

  it.each([
    ['invalid', 1280, 'light'],
    ['stale', 390, 'dark'],
    ['nightly', 390, 'dark'],
    ['nightly', 1440, 'light'],
  ] as const)('shuts nobody out (%s, %d pixels, %s)', async (name, width, scheme) => {
    const { page } = await open(name, width, scheme);
    await page.evaluate(axe.source);
    const describeSteps = '({ impact, id, nodes }) => [impact, id, nodes[0].html].join(" ")';
    const found = `axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations.map(${describeSteps}))`;
    expect(await page.evaluate(found)).toEqual([]);
  });

  it.each(['hostile', 'hostileNightly'] as const)('escapes malicious strings (%s)', async (name) => {
    const { page } = await open(name, 1280);
    expect(await page.title()).toContain('INVALID');
    expect(await page.evaluate('document.images.length')).toBe(0);
    expect(await page.locator('body').textContent()).toContain('<img src=x onerror=');
  });

  it('aligns the lanes with the charts', async () => {
    for (const width of [1280, 390]) {
      const { page } = await open('invalid', width);
      const [left, right] = (await page.evaluate(`(() => {
        const { left, right } = raftChaos.charts.latency.chartArea;
        const canvas = document.getElementById('latency').getBoundingClientRect();
        const lane = document.querySelector('.lanes .lane svg.plot').getBoundingClientRect();
        return [canvas.left + left - lane.left, canvas.left + right - lane.right];
      })()`)) as [number, number];
      expect(Math.abs(left)).toBeLessThan(1.5);
      expect(Math.abs(right)).toBeLessThan(1.5);
    }
  });

  it('zooms to an anomaly in charts and lanes on click', async () => {
    const { page, errors: troubles } = await open('invalid', 1280);
    await page.click('#A1 a[data-range]');
    const shown = '(({ min, max }) => [min, max])(raftChaos.charts.latency.scales.x)';
    const [from, to] = (await page.evaluate(shown)) as [number, number];
    expect(from).toBeGreaterThan(5);
    expect(to).toBeLessThan(12);
    expect(await page.evaluate("document.getElementById('view').selectedOptions[0].label")).toBe('A1 lost');
    expect(await page.locator('svg.zoom').first().getAttribute('width')).toBe(`${(30 / (to - from)) * 100}%`);
    await page.click('[data-zoom="2"]');
    const [earlier] = (await page.evaluate(shown)) as [number, number];
    expect(earlier).toBeLessThan(from);
    await page.selectOption('#view', { index: 0 });
    expect(await page.evaluate(shown)).toEqual([0, 30]);
    expect(troubles).toEqual([]);
  });

  it('shows and hides a series from the keyboard', async () => {
    const { page } = await open('invalid', 1280);
    const button = page.locator('[data-chart="throughput"]', { hasText: 'fail' });
    await button.focus();
    await page.keyboard.press('Enter');
    expect(await button.getAttribute('aria-pressed')).toBe('false');
    expect(await page.evaluate('raftChaos.charts.throughput.isDatasetVisible(1)')).toBe(false);
  });

  it('zooms to the range selected with the mouse', async () => {
    const { page } = await open('invalid', 1280);
    await page.locator('#latency').scrollIntoViewIfNeeded();
    const box = await page.locator('#latency').boundingBox();
    if (box === null) throw new Error('the chart is to be seen');
    await page.mouse.move(box.x + 300, box.y + 60);
    await page.mouse.down();
    await page.mouse.move(box.x + 600, box.y + 60, { steps: 4 });
    await page.mouse.up();
    const span = (await page.evaluate('(({ min, max }) => max - min)(raftChaos.charts.quantiles.scales.x)')) as number;
    expect(span).toBeGreaterThan(7);
    expect(span).toBeLessThan(11);
  });

  it('copies the command', async () => {
    const { page } = await open('invalid', 1280);
    await page.click('[data-copies]');
    await expect.poll(() => page.locator('.copied').textContent()).toMatch(/Copied|Selected/);
  });

  it('prints everything in light colours', async () => {
    const { page } = await open('invalid', 1280, 'dark');
    const background = 'getComputedStyle(document.body).backgroundColor';
    expect(await page.evaluate(background)).toBe('rgb(20, 23, 27)');
    await page.evaluate("dispatchEvent(new Event('beforeprint'))");
    expect(await page.evaluate(background)).toBe('rgb(255, 255, 255)');
    expect(await page.evaluate("document.querySelectorAll('details:not([open])').length")).toBe(0);
  });

  it('has a well-formed junit.xml', async () => {
    const { page } = await open('empty', 1280);
    const text = `${HOSTILE}\u0000\u001b\ud800 ]]>&`;
    const ofRuns = [validRun(), lostRun(), emptyRun(), hostileRun(text)].map(renderJunit);
    for (const xml of [...ofRuns, renderNightlyJunit(hostileNightly(text))]) {
      const parse = `new DOMParser().parseFromString(${JSON.stringify(xml)}, 'application/xml')`;
      expect(await page.evaluate(`${parse}.querySelector('parsererror')?.textContent ?? ''`)).toBe('');
    }
  });
});

function distinctColours(page: Page, id: string): Promise<unknown> {
  return page.evaluate(`(() => {
    const canvas = document.getElementById('${id}');
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    return new Set(new Uint32Array(data.buffer)).size;
  })()`);
}
