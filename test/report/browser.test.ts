// @module-tag slow

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import axe from 'axe-core';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import { checkRegister } from '../../src/checker/linearizability/register.ts';
import type { Operation } from '../../src/history/operation.ts';
import { renderHistoryReport } from '../../src/report/history-page.ts';
import type { ImportedHistory, RunData } from '../../src/report/input.ts';
import { renderJunit } from '../../src/report/junit.ts';
import { renderReport } from '../../src/report/page.ts';
import { renderSummaryJunit } from '../../src/runner/many/report/junit.ts';
import { renderSummaryPage } from '../../src/runner/many/report/page.ts';
import { ok, recorded } from '../checker/linearizability/histories.ts';
import { failingNightly, hostileNightly, pastNightlyRuns } from '../runner/nightly/report/fixtures.ts';
import { drawn, type OpenedPage, SharedPage } from '../support/browser.ts';
import { needsChromium } from '../support/needs.ts';
import { shardedRun, shardNames } from './fixture-groups.ts';
import { reportInput } from './fixture-input.ts';
import { emptyRun, hostileRun, lostRun, validRun } from './fixture-run.ts';

const chromiumPath = needsChromium();
const HOSTILE = `</script></style></svg><img src=x onerror="document.title='broken'">`;

const PAGES = {
  invalid: renderReport(reportInput(lostRun())),
  valid: renderReport(reportInput(validRun(), { traces: new Map() })),
  large: renderReport(reportInput(lostRun(1000))),
  hostile: renderReport(reportInput(hostileRun(HOSTILE))),
  sharded: renderReport(reportInput(shardedRun([...shardNames(98), 'x'.repeat(500), HOSTILE]), { traces: new Map() })),
  oneWay: renderReport(reportInput(oneWayRun())),
  soak: renderReport(reportInput(soakRun(), { traces: new Map() })),
  stale: renderHistoryReport(staleHistory()),
  unitless: renderHistoryReport(unitlessHistory()),
  empty: renderReport(reportInput(emptyRun(), { traces: new Map(), files: [] })),
  nightly: renderSummaryPage(failingNightly(), pastNightlyRuns()),
  hostileNightly: renderSummaryPage(hostileNightly(HOSTILE), pastNightlyRuns(hostileNightly(HOSTILE))),
};

/** From 1 s to 2 s, n1 cannot send to n2. */
function oneWayRun(): RunData {
  const run = validRun();
  const effects = [{ kind: 'cut', links: [{ from: 'n1', to: 'n2' }] }] as const;
  const fault = { ...run.results.faults[0]!, nemesis: 'partition', startTime: 1e9, endTime: 2e9, effects };
  return { ...run, results: { ...run.results, faults: [fault] } };
}

/** Fifty writes a second for five minutes, except for 300 ms from 200 s on. n1 leaks memory. */
function soakRun(): RunData {
  const operations: Operation[] = [];
  const add = (ms: number, operation: Omit<Operation, 'index'>) =>
    operations.push({ ...operation, index: operations.length, time: ms * 1e6 });
  for (let ms = 0; ms < 300_000; ms += ms === 199_980 ? 320 : 20) {
    add(ms, { process: 0, type: 'invoke', f: 'write' });
    add(ms + 5, { process: 0, type: 'ok', f: 'write' });
    if (ms % 60_000 === 0) {
      const usage = { n1: { memoryBytes: ms, dataBytes: null } };
      const value = { timersLateMs: {}, processorWaitMs: {}, diskWriteMs: {}, pressurePercent: null, usage };
      add(ms + 5, { process: 'nemesis', type: 'invoke', f: 'machine-load' });
      add(ms + 5, { process: 'nemesis', type: 'info', f: 'machine-load', value });
    }
  }
  return { ...validRun(), operations };
}

/** One of fifty clients reads a value that was replaced long before. */
function staleHistory(): ImportedHistory {
  const writes = Array.from({ length: 50 }, (_, value) => ok('write', value));
  const operations = recorded(...writes, ok('read', 7));
  const results = analyzeHistory(operations, { linearizability: checkRegister });
  return { name: 'stale.jsonl', format: 'jsonl', command: 'raft-chaos check', warnings: [], results, operations };
}

/** The file's times are 0, 10, 20 and so on. */
function unitlessHistory(): ImportedHistory {
  const history = staleHistory();
  const operations = history.operations.map((each) => ({ ...each, time: each.index * 10, fileTime: each.index * 10 }));
  return { ...history, operations, results: analyzeHistory(operations, { linearizability: checkRegister }) };
}

describe.skipIf(chromiumPath === false)('the report in a browser', () => {
  let browser: SharedPage;
  let folder = '';

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'report-page-'));
    for (const [name, text] of Object.entries(PAGES)) {
      await writeFile(join(folder, `${name}.html`), text);
    }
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
      const { page, errors: problems } = await open(name, width);
      expect(problems).toEqual([]);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
    });
  }

  it.each(['light', 'dark'] as const)('draws its charts in %s colours', async (scheme) => {
    const { page } = await open('invalid', 1280, scheme);
    for (const id of ['throughput', 'latency', 'quantiles']) {
      expect(await distinctColours(page, id)).toBeGreaterThan(20);
    }
  });

  it('shows a short outage after a zoom, and the usage that was measured', async () => {
    const { page } = await open('soak', 1280);
    const values = (id: string) =>
      page.evaluate<number[]>(`raftChaos.charts.${id}.data.datasets[0].data.map(({ y }) => Math.round(y))`);
    expect(await values('memory')).toEqual([0, 60_000, 120_000, 180_000, 240_000]);
    expect(await page.locator('#data-size').count()).toBe(0);
    expect(new Set(await values('throughput'))).toEqual(new Set([50, 47]));
    await page.evaluate("location.hash = 'from=195&to=205'");
    await expect.poll(async () => (await values('throughput')).filter((rate) => rate !== 50)).toEqual([0, 0, 0]);
  });

  it('shows who led each group, and its name as text', async () => {
    const { page } = await open('sharded', 1280);
    expect(await page.locator('#groups .lane').nth(1).locator('text').allTextContents()).toEqual(['n4', 'n5']);
    expect(await page.locator('.group-name bdi').first().textContent()).toBe(HOSTILE);
    expect(await page.locator('#groups img, #network img').count()).toBe(0);
  });

  it('draws unitless times as the file has them', async () => {
    const { page } = await open('unitless', 1280);
    await page.selectOption('#view', { index: 1 });
    await expect.poll(() => page.textContent('#shown')).toBe('time 1010');
    expect(await distinctColours(page, 'latency')).toBeGreaterThan(10);
    expect(await page.textContent('#operations')).not.toMatch(/\d m?s\b/);
  });

  it('draws the trends of recent nightly runs', async () => {
    const { page } = await open('nightly', 1440, 'dark');
    for (const id of ['recovery', 'kind-0']) {
      expect(await distinctColours(page, id)).toBeGreaterThan(10);
    }
  });

  it.each([
    ['invalid', 1280, 'light'],
    ['invalid', 390, 'dark'],
    ['sharded', 1280, 'light'],
    ['valid', 1280, 'dark'],
    ['valid', 390, 'light'],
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

  it('aligns the timeline with the charts', async () => {
    for (const width of [1280, 390]) {
      const { page } = await open('invalid', width);
      const [left, right] = (await page.evaluate(`(() => {
        const { left, right } = raftChaos.charts.latency.chartArea;
        const canvas = document.getElementById('latency').getBoundingClientRect();
        const lane = document.querySelector('#overview .lane svg.plot').getBoundingClientRect();
        return [canvas.left + left - lane.left, canvas.left + right - lane.right];
      })()`)) as [number, number];
      expect(Math.abs(left)).toBeLessThan(1.5);
      expect(Math.abs(right)).toBeLessThan(1.5);
    }
  });

  describe.each([
    [1280, 'light'],
    [390, 'dark'],
  ] as const)('the time cursor at %d pixels in %s colours', (width, scheme) => {
    let page: Page;
    let errors: string[];
    const selection = () => Object.fromEntries(new URLSearchParams(new URL(page.url()).hash.slice(1)));
    const shownRange = () =>
      page.evaluate<[number, number]>('(({ min, max }) => [min, max])(raftChaos.charts.latency.scales.x)');
    const cursors = () =>
      page.evaluate<number[]>(
        "[...document.querySelectorAll('line.cursor')].map((line) => parseFloat(line.getAttribute('x1')) / 100)",
      );
    const isOnScreen = async (selector: string) => {
      const { y, height } = await boxOf(page, selector);
      return y >= 0 && y + height <= (page.viewportSize()?.height ?? 0);
    };

    beforeEach(async () => {
      ({ page, errors } = await open('invalid', width, scheme));
    });

    afterEach(() => expect(errors).toEqual([]));

    it('is on the first screen with the cause, the fault and the lanes, and stays in view', async () => {
      await page.setViewportSize({ width, height: width < 640 ? 844 : 720 });
      const lanes = width < 640 ? '#lanes .lane:first-child' : '#lanes';
      for (const selector of ['.finding h2', '.cause', '.finding .swatch', '#timeline', lanes]) {
        expect(await isOnScreen(selector), selector).toBe(true);
      }
      await page.click('#sections >> text=Reproduce');
      expect(await isOnScreen('#timeline')).toBe(true);
      expect(await isOnScreen('#command')).toBe(true);
    });

    it('moves to a fault in the charts and lanes, survives a reload, and goes back', async () => {
      await page.click('#F2 a');
      await expect.poll(selection).toMatchObject({ item: 'F2' });
      const { at, from, to } = selection();
      await page.click('#sections >> text=Charts');
      await page.reload();
      await drawn(page);
      expect(await shownRange()).toEqual([Number(from), Number(to)]);
      const share = (Number(at) - Number(from)) / (Number(to) - Number(from));
      expect(await cursors()).toEqual([expect.closeTo(share), expect.closeTo(share)]);
      expect(await page.locator('#F2').getAttribute('class')).toBe('selected');
      await page.goBack();
      await expect.poll(shownRange).toEqual([0, 30]);
    });

    it('draws a fault at the same place in the timeline and in its node’s lane, at any zoom', async () => {
      ({ page, errors } = await open('oneWay', width, scheme));
      for (const button of ['text=Whole run', '[data-zoom="0.5"]']) {
        await page.click(button);
        const above = await boxOf(page, 'rect.fault');
        const below = await boxOf(page, 'rect.hit');
        expect(Math.abs(above.x - below.x)).toBeLessThan(1.5);
        expect(Math.abs(above.width - below.width)).toBeLessThan(1.5);
      }
    });

    it('zooms to an anomaly from the menu, and out again', async () => {
      await page.selectOption('#view', { label: 'A1 lost' });
      const [from, to] = await shownRange();
      expect(to - from).toBeLessThan(7);
      await page.click('[data-zoom="2"]');
      expect((await shownRange())[0]).toBeLessThan(from);
      await page.click('text=Whole run');
      expect(await shownRange()).toEqual([0, 30]);
    });

    it('follows clicks on the timeline: on an anomaly, a fault, and a moment', async () => {
      await page.locator('#timeline').scrollIntoViewIfNeeded();
      const tick = await boxOf(page, 'rect.tick');
      await page.mouse.click(tick.x - 3, tick.y + 8);
      await expect.poll(selection).toMatchObject({ item: 'A1' });
      await page.locator('[data-link$="F2"]').click();
      await expect.poll(selection).toMatchObject({ item: 'F2' });
      await page.click('text=Whole run');
      await page.click('#axis');
      await expect.poll(() => Number(selection()['at'])).toBeCloseTo(15, 0);
      expect(selection()).not.toHaveProperty('item');
    });

    it.each(['#axis', '#latency', '#lanes .lane:first-child .plot'])(
      'selects a range dragged across %s',
      async (selector) => {
        await page.locator(selector).evaluate((element) => element.scrollIntoView({ block: 'center' }));
        const { x, y, width: size, height } = await boxOf(page, selector);
        await page.mouse.move(x + 0.7 * size, y + height / 2);
        await page.mouse.down();
        await page.mouse.move(x + 0.4 * size, y + height / 2, { steps: 3 });
        await page.mouse.up();
        const [from, to] = await shownRange();
        expect(to - from).toBeGreaterThan(8);
        expect(to - from).toBeLessThan(12);
      },
    );

    it('starts at the finding, is moved with the keyboard, and takes the range along', async () => {
      expect(await page.locator('#overview').getAttribute('aria-valuenow')).toMatch(/^8\.53/);
      await page.locator('#overview').press('Home');
      await page.getByLabel('Next anomaly').press('Enter');
      await expect.poll(selection).toMatchObject({ item: 'A1' });
      await page.getByLabel('Zoom in').press('Enter');
      for (const key of ['End', 'ArrowLeft']) {
        await page.locator('#overview').press(key);
      }
      expect(await page.locator('#overview').getAttribute('aria-valuenow')).toBe('29.85');
      expect(await shownRange()).toEqual([15, 30]);
    });

    it('describes the operation of a dot, and selects it on a click', async () => {
      await page.locator('#latency').evaluate((element) => element.scrollIntoView({ block: 'center' }));
      const box = await boxOf(page, '#latency');
      const [x, y] = await page.evaluate<[number, number]>(
        '(({ x, y }) => [x, y])(raftChaos.charts.latency.getDatasetMeta(2).data[0])',
      );
      await page.mouse.click(box.x + x, box.y + y);
      await expect.poll(() => selection()['item']).toMatch(/^op\d+$/);
      const tooltip = () => page.evaluate('raftChaos.charts.latency.tooltip.body?.[0].lines[0]');
      await expect.poll(tooltip).toMatch(new RegExp(`^#${selection()['item']?.slice(2)} broadcast m-\\d+ on n\\d$`));
    });

    it('tolerates nonsense in the URL', async () => {
      await page.evaluate(`location.hash = ${JSON.stringify(`at=1e99&from=-5&to=1e99&item=${HOSTILE}`)}`);
      await page.reload();
      await drawn(page);
      expect(await shownRange()).toEqual([0, 30]);
      expect(await page.evaluate('document.images.length')).toBe(0);
    });
  });

  it('opens a valid run at its first fault, and shows who reaches whom at the cursor', async () => {
    const { page } = await open('oneWay', 1280);
    const reach = () => page.locator('#network svg').getAttribute('aria-label');
    expect(await reach()).toMatch(/^n1 reaches n3.*; n2 reaches n1, n3/);
    expect(await page.locator('#network .one-way').count()).toBe(1);
    await page.click('#lanes .lane:first-child .plot');
    await expect.poll(reach).toMatch(/^n1 reaches n2, n3/);
  });

  it.each([
    ['valid', 'Faults Charts Diagram Operations Logs'],
    ['invalid', 'Diagram Operations Logs Faults Charts'],
  ] as const)('orders the sections of a run that is %s: %s', async (name, order) => {
    const { page } = await open(name, 1280);
    expect((await page.locator('#sections a').allTextContents()).join(' ')).toContain(order);
  });

  it('shows and hides a series from the keyboard', async () => {
    const { page } = await open('invalid', 1280);
    const button = page.locator('[data-chart="throughput"]', { hasText: 'fail' });
    await button.focus();
    await page.keyboard.press('Enter');
    expect(await button.getAttribute('aria-pressed')).toBe('false');
    expect(await page.evaluate('raftChaos.charts.throughput.isDatasetVisible(1)')).toBe(false);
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
    const ofRuns = [validRun(), lostRun(), emptyRun(), hostileRun(text)].map((run) => renderJunit(run));
    for (const xml of [...ofRuns, renderSummaryJunit(hostileNightly(text))]) {
      const parse = `new DOMParser().parseFromString(${JSON.stringify(xml)}, 'application/xml')`;
      expect(await page.evaluate(`${parse}.querySelector('parsererror')?.textContent ?? ''`)).toBe('');
    }
  });
});

async function boxOf(page: Page, selector: string): Promise<Record<'x' | 'y' | 'width' | 'height', number>> {
  const box = await page.locator(selector).first().boundingBox();
  if (box === null) {
    throw new Error(`${selector} is not visible`);
  }
  return box;
}

function distinctColours(page: Page, id: string): Promise<unknown> {
  return page.evaluate(`(() => {
    const canvas = document.getElementById('${id}');
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    return new Set(new Uint32Array(data.buffer)).size;
  })()`);
}
