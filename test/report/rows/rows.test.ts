import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { gunzipSync } from 'node:zlib';
import axe from 'axe-core';
import type Docker from 'dockerode';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { analyzeHistory } from '../../../src/checker/analyze.ts';
import { checkRegister } from '../../../src/checker/linearizability/register.ts';
import { collectNode } from '../../../src/cluster/docker/collect.ts';
import { renderHistoryReport } from '../../../src/report/history-page.ts';
import type { LogLine, NodeOutput, RunData } from '../../../src/report/input.ts';
import { renderReport } from '../../../src/report/page.ts';
import { fromColumns } from '../../../src/report/rows/columns.ts';
import { operationsPanel } from '../../../src/report/rows/panels.ts';
import { readOutput } from '../../../src/report/rows/read-output.ts';
import type { PanelData } from '../../../src/report/rows/row.ts';
import { ok, recorded } from '../../checker/linearizability/histories.ts';
import { SharedPage, type ViewOptions } from '../../support/browser.ts';
import { needsChromium } from '../../support/needs.ts';
import { reportInput } from '../fixture-input.ts';
import { emptyRun, hostileRun, lostRun, NODES } from '../fixture-run.ts';

const folder = mkdtempSync(join(tmpdir(), 'report-rows-'));

/** `count` lines, evenly spread over the run and the nodes. */
function output(count: number, durationS: number, textOf = (at: number) => `applied entry ${at}`): NodeOutput {
  const lines = Array.from({ length: count }, (_, at): LogLine => {
    const source = { node: NODES[at % 5] ?? '', stream: at % 7 === 0 ? 'stderr' : 'stdout', line: at + 1 };
    return { ...source, time: (at * durationS) / count, source: 'src/apply.ts:12', text: textOf(at) };
  });
  return { lines, problems: [] };
}

/** Returns texts that compression hardly shrinks. */
function noise(words: number): () => string {
  const random = seededRandom(1);
  return () => Array.from({ length: words }, () => random.fraction().toString(36).slice(2)).join(' ');
}

function report(run: RunData, logs: NodeOutput): string {
  return renderReport(reportInput(run, { output: logs }));
}

afterAll(() => rmSync(folder, { recursive: true }));

function dataOf(page: string, id: string): PanelData {
  const [, packed = ''] = new RegExp(`id="${id}-data">"([^"]*)"`).exec(page) ?? [];
  const { columns, ...data } = JSON.parse(gunzipSync(Buffer.from(packed, 'base64')).toString());
  return { ...data, rows: fromColumns(columns) };
}

describe('the output of nodes', () => {
  function store(node: string, files: Record<string, string | Buffer>): void {
    mkdirSync(join(folder, 'nodes', node), { recursive: true });
    for (const [name, content] of Object.entries(files)) {
      writeFileSync(join(folder, 'nodes', node, name), content);
    }
  }

  it('is merged by time, with lines of unknown time last', () => {
    store('a', { 'stdout.log': 'one\nbroken\nthree', 'stdout.origins.jsonl': '{"time":1e9}\n{"ti\n{"time":3e9}\n' });
    store('b', {
      'stderr.log': 'two\n',
      'stderr.origins.jsonl': '{"time":2e9,"source":"db.ts:7"}',
      'stdout.log': 'old',
    });
    expect(readOutput(folder, ['a', 'b']).lines.map(({ time, text, source }) => [time, text, source])).toEqual([
      [1, 'one', ''],
      [2, 'two', 'db.ts:7'],
      [3, 'three', ''],
      [null, 'broken', ''],
      [null, 'old', ''],
    ]);
  });

  it('is shown without following links, without colour codes, and with endless lines cut', () => {
    store('c', { 'stdout.log': Buffer.from(`\x1b[31mred\x1b[0m\r\n\xff\0\n${'x'.repeat(100_000)}`, 'latin1') });
    symlinkSync(import.meta.filename, join(folder, 'nodes/c/stderr.log'));
    const page = report(lostRun(2), readOutput(folder, ['c']));
    const texts = dataOf(page, 'logs').rows.flatMap(({ note, cells }) => (note ? [] : cells['text']));
    expect(texts).toEqual(['red', '\ufffd\0', `${'x'.repeat(2000)}… (98,000 more characters)`]);
    expect(page).toContain('nodes/c/stderr.log is a symbolic link');
    expect(page).toMatch(/No time [^<]* 3 lines/);
  });

  it('gets its times from the Docker engine, also where a line spans frames', async () => {
    const frame = (time: string, text: string): Buffer => {
      const body = Buffer.from(`2026-03-01T10:15:${time}Z ${text}`);
      return Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, body.length]), body]);
    };
    const frames = [frame('00.500000000', 'up\n'), frame('02.000250000', 'lo'), frame('03.000000000', 'ng\n')];
    const chunks = Array.from(Buffer.concat(frames), (byte) => Buffer.of(byte));
    const container = {
      modem: { dial: (_: unknown, done: (error: null, log: Buffer[]) => void) => done(null, chunks) },
    } as unknown as Docker.Container;
    const originMs = Date.parse('2026-03-01T10:15:01Z');
    await collectNode([container], join(folder, 'nodes/d'), { sinceS: 0, originMs });
    expect(readOutput(folder, ['d']).lines).toMatchObject([
      { time: -0.5, text: 'up' },
      { time: 1.00025, text: 'long' },
    ]);
  });
});

it('lists a transaction under each of its keys', () => {
  const txn = [
    ['r', 'x', null],
    ['append', 7, 1],
    ['r', 7, null],
  ];
  const page = report({ ...emptyRun(), operations: recorded(ok('txn', txn)) }, output(0, 0));
  expect(dataOf(page, 'operations').rows[0]?.cells['key']).toEqual(['x', '7']);
});

describe('a run that does not fit in the page', () => {
  it('keeps the lines that anomalies cite and those around faults, and counts the rest', {
    tags: 'integration',
  }, () => {
    const plain = lostRun();
    const text = noise(20);
    const logs = output(5000, 30, text);
    const cited = {
      kind: 'crash',
      sentence: '',
      operations: [],
      nodes: ['n2'],
      details: { source: 'stdout.log', line: 4507 },
    };
    const anomalies = [...plain.results.anomalies, cited];
    const findings = plain.results.findings.map((finding) => ({ ...finding, anomalies: [...anomalies.keys()] }));
    const results = { ...plain.results, anomalies, findings };
    const page = report({ ...plain, results }, logs);
    expect(Buffer.byteLength(page)).toBeLessThan(1_200_000);
    const { rows } = dataOf(page, 'logs');
    const kept = rows.filter(({ note }) => note === undefined);
    const gaps = rows.filter(({ note }) => note === 'gap');
    const counts = gaps.map(({ cells }) => Number(/[\d,]+/.exec(String(cells['text']))?.[0].replace(',', '')));
    expect(counts.reduce((sum, count) => sum + count, kept.length)).toBe(5000);
    expect(page).toContain(`The other ${(5000 - kept.length).toLocaleString('en-US')} are not searched here`);
    for (const { startTime } of results.faults) {
      expect(kept.some(({ time }) => Math.abs((time ?? 0) - startTime / 1e9) < 0.05)).toBe(true);
    }
    expect(dataOf(page, 'logs').rows.find(({ cells }) => cells['anomaly']?.length)?.items).toEqual([
      'n2/stdout.log:4507',
    ]);
  });

  it('keeps 200,000 operations, among them every one that failed or was slow', { tags: 'integration' }, () => {
    const isOdd = (at: number) => at % 9973 === 5000;
    const operations = Array.from({ length: 230_000 }, (_, at) => {
      const type = isOdd(at) && at % 2 === 0 ? 'fail' : 'ok';
      const latencyNs = isOdd(at) && type === 'ok' ? 9e5 : 1e5;
      return [
        { index: 2 * at, time: at * 1e6, process: 0, type: 'invoke', f: 'write', value: at },
        { index: 2 * at + 1, time: at * 1e6 + latencyNs, process: 0, type, f: 'write', value: at },
      ] as const;
    }).flat();
    const { rows } = dataOf(operationsPanel({ ...emptyRun(), operations }, 'history.jsonl').text, 'operations');
    const kept = rows.filter(({ note }) => note === undefined);
    expect(kept).toHaveLength(200_000);
    expect(kept.filter(({ cells }) => isOdd(Number(cells['text'])))).toHaveLength(23);
    expect(kept.at(-1)).toMatchObject({ items: ['op459998', 'op459999'], time: 229.999, end: 229.9991 });
  });
});

const chromiumPath = needsChromium();
const HOSTILE = `</script></td><img src=x onerror="document.title='broken'">\u202e`;

describe.skipIf(chromiumPath === false)('operations and logs in a browser', { tags: 'slow', timeout: 60_000 }, () => {
  let browser: SharedPage;

  beforeAll(async () => {
    const operations = recorded(ok('write', 1), ok('write', 2), ok('read', 1)).map(({ time: _, ...rest }, index) => {
      return { ...rest, index, key: 'x' };
    });
    const results = analyzeHistory(operations, { linearizability: checkRegister });
    const pages = {
      lost: report(lostRun(), output(3000, 30)),
      hostile: report(
        hostileRun(HOSTILE),
        output(50, 30, () => HOSTILE.repeat(100)),
      ),
      imported: renderHistoryReport({
        name: 'h.edn',
        format: 'edn',
        command: 'check',
        warnings: [],
        results,
        operations,
      }),
    };
    for (const [name, text] of Object.entries(pages)) {
      writeFileSync(join(folder, `${name}.html`), text);
    }
    browser = await SharedPage.launch(chromiumPath);
  }, 60_000);

  afterAll(() => browser.close());

  async function open(name: string, fragment = '', view: ViewOptions = {}) {
    const address = pathToFileURL(join(folder, `${name}.html`)).href;
    const opened = await browser.open(address + fragment, view, address);
    await opened.page.waitForSelector('main:not(:has(.rows output:empty))');
    return opened;
  }

  const column = (page: Page, id: string, name: string) => page.locator(`#${id} td.is-${name}`).allTextContents();
  const count = (page: Page, id: string) => page.locator(`#${id} output`).textContent();
  const cursor = (page: Page, id: string) => page.locator(`#${id} tr[aria-current="true"]`);

  async function isCursorInView(page: Page, id: string): Promise<boolean> {
    const row = await cursor(page, id).boundingBox();
    const box = await page.locator(`#${id} .list`).boundingBox();
    return row !== null && box !== null && row.y >= box.y && row.y < box.y + box.height;
  }

  it('opens on the operation that the finding names', async () => {
    const { page } = await open('lost');
    const number = `#${lostRun().results.findings[0]!.operations[0]}`;
    expect(await page.locator('.finding .operation').innerText()).toMatch(new RegExp(`${number} .*broadcast m-`));
    expect(await cursor(page, 'operations').textContent()).toContain(number);
  });

  it('goes back from a zoom', async () => {
    const { page } = await open('lost');
    await page.getByRole('button', { name: 'Zoom in' }).click();
    await expect.poll(() => count(page, 'operations')).toContain(' of 3,000 operations, from');
    await page.goBack();
    await expect.poll(() => count(page, 'operations')).toBe('3,000 operations');
  });

  it('shows the operation of a link that a filter hides, and never highlights another', async () => {
    const { page } = await open('lost');
    await page.selectOption('#operations [name=outcome]', 'failed');
    await page.click('.finding .operation a');
    await expect.poll(() => cursor(page, 'operations').textContent()).toContain(await page.innerText('.operation a'));
    expect(await page.inputValue('#operations [name=outcome]')).toBe('');
    await page.selectOption('#operations [name=outcome]', 'failed');
    expect(await cursor(page, 'operations').count()).toBe(0);
  });

  it('expands the anomaly that a link names', async () => {
    const { page } = await open('lost', '#at=9&item=A2');
    expect(await page.locator('#A2 > :last-child').isVisible()).toBe(true);
  });

  describe.each([
    { width: 1280, colorScheme: 'light' },
    { width: 390, colorScheme: 'dark' },
  ] as const)('at $width pixels', (view) => {
    it('filters and searches, and restores both from the URL', async () => {
      const { page, errors } = await open('lost', '', view);
      expect(await count(page, 'operations')).toBe('3,000 operations');
      await page.selectOption('#operations [name=node]', 'n3');
      await page.selectOption('#operations [name=outcome]', 'failed');
      await page.fill('#operations [name=client]', '2');
      await page.fill('#operations [name=search]', 'REFUSED m-81');
      await page.selectOption('#logs [name=stream]', 'stderr');
      await page.fill('#logs [name=search]', 'entry 2996');
      for (const step of ['typed', 'reloaded']) {
        if (step === 'reloaded') {
          await open('lost', new URL(page.url()).hash, view);
        }
        expect(await column(page, 'operations', 'text')).toEqual([
          'm-812 connection-refused: n3 said: connection-refused',
        ]);
        expect(await column(page, 'operations', 'faults')).toEqual(['F1 F2']);
        expect(await column(page, 'logs', 'source')).toEqual(['src/apply.ts:12']);
        expect(await page.inputValue('#operations [name=node]')).toBe('n3');
      }
      await page.click('#operations .count button');
      expect(await count(page, 'operations')).toBe('3,000 operations');
      expect(errors).toEqual([]);
    });

    it('follows the selection without scrolling the page', async () => {
      const { page } = await open('lost', '', view);
      await page.evaluate(
        `history.replaceState(null, '', '#at=20.005&from=19&to=21'); dispatchEvent(new Event('hashchange'))`,
      );
      expect(await count(page, 'logs')).toBe('201 of 3,000 lines, from 19.000 s to 21.000 s');
      expect(await cursor(page, 'logs').textContent()).toContain('applied entry 2000');
      expect(await cursor(page, 'operations').textContent()).toContain('20.000 s');
      for (const id of ['operations', 'logs']) {
        expect(await isCursorInView(page, id)).toBe(true);
      }
      expect(await page.evaluate('scrollY')).toBe(0);
    });

    it('moves the cursor with a click and with the arrow keys', async () => {
      const { page } = await open('lost', '#at=27.005', view);
      await page.locator('#logs tr', { hasText: 'applied entry 2701' }).click();
      expect(page.url()).toContain('at=27.01&');
      expect(await cursor(page, 'operations').textContent()).toContain('m-2701');
      await page.locator('#operations .list').press('ArrowDown');
      expect(await cursor(page, 'logs').textContent()).toContain('applied entry 2702');
      await page.locator('#logs .list').press('End');
      expect(await cursor(page, 'logs').textContent()).toContain('applied entry 2999');
      expect(await isCursorInView(page, 'logs')).toBe(true);
    });

    it('renders only a window of rows, which scrolling moves', async () => {
      const { page } = await open('lost', '#at=0', view);
      const scrollUntil = async (pixels: number, text: string): Promise<void> => {
        while ((await page.locator('#logs td', { hasText: text }).count()) === 0) {
          await page.evaluate(
            `document.querySelector('#logs .list').scrollTop += ${pixels}; new Promise(requestAnimationFrame)`,
          );
        }
      };
      await scrollUntil(900, 'F1 begins: partition');
      expect(await page.locator('#logs tbody tr').count()).toBe(90);
      await scrollUntil(-900, 'applied entry 0');
    });
  });

  it('lists the operations of an anomaly', async () => {
    const { page } = await open('lost', '#operations.anomaly=A2');
    expect(await column(page, 'operations', 'anomaly')).toEqual(['A1 A2', 'A1 A2']);
  });

  it('lists an imported history that has no times', async () => {
    const { page, errors } = await open('imported', '#operations.key=x');
    expect(await column(page, 'operations', 'text')).toEqual(['1', '2', '→ 1']);
    await page.click('#operations td:text("#2")');
    expect(await cursor(page, 'operations').textContent()).toContain('#2, #3');
    await page.fill('#operations [name=key]', 'y');
    expect([await count(page, 'operations'), errors]).toEqual(['0 of 3 operations', []]);
  });

  it.each([
    ['lost', 1280, 'light'],
    ['lost', 390, 'dark'],
    ['hostile', 1280, 'dark'],
    ['hostile', 390, 'light'],
  ] as const)('is accessible and inert (%s, %d pixels, %s)', async (name, width, colorScheme) => {
    const { page, errors } = await open(name, '#at=8.6', { width, colorScheme });
    await page.evaluate(axe.source);
    const violations = `axe.run('.rows').then(({ violations }) => violations.map(({ id, nodes }) => id + nodes[0].html))`;
    expect(await page.evaluate(violations)).toEqual([]);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
    expect([await page.evaluate('document.images.length'), errors]).toEqual([0, []]);
    if (name === 'hostile') {
      expect(await cursor(page, 'logs').textContent()).toContain(`'broken'">\\u202e`);
    }
  });

  it('opens and filters 500,000 operations, and renders only a few of them', { timeout: 600_000 }, async () => {
    const text = report(lostRun(1000, 500), output(300_000, 500, noise(3)));
    expect(Buffer.byteLength(text)).toBeLessThan(6_000_000);
    writeFileSync(join(folder, 'long.html'), text);
    const { page } = await open('long');
    expect(await page.locator('.rows tbody tr').count()).toBeLessThan(200);
    await page.fill('#operations [name=search]', 'broadcast n3');
    expect(await count(page, 'operations')).toMatch(/^\d\d,\d{3} of 200,000 operations in this page$/);
    expect(await page.locator('.rows tbody tr').count()).toBeLessThan(200);
  });
});
