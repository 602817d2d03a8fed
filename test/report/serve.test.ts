import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { AxeResults } from 'axe-core';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LoopbackServer } from '../../src/base/real/loopback-server.ts';
import { findRuns } from '../../src/controller/store/run-list.ts';
import { serveRuns } from '../../src/report/serve/server.ts';
import { runInProcess } from '../cli/command-line.ts';
import { SharedPage } from '../support/browser.ts';
import { get } from '../support/get.ts';
import { isLong } from '../support/long.ts';
import { needsChromium } from '../support/needs.ts';
import { failingNightly, pastNightlyRuns } from './nightly/fixtures.ts';

const HOSTILE = `</script></td><img src=x onerror="document.title='broken'">`;

let root: string;
let server: LoopbackServer;
/** The paths of two simulated runs, as used in addresses. */
let valid: string;
let invalid: string;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  const runs = join(root, 'runs');
  const common = [
    'run',
    '--backend',
    'sim',
    '--nemesis',
    'partition:at=1:for=2',
    '--time-limit',
    '4',
    '--rate',
    '50',
    '--runs-dir',
    runs,
  ];
  expect((await runInProcess([...common, '--seed', '1'])).status).toBe(0);
  expect((await runInProcess([...common, '--seed', '2', '--workload', 'register', '--bug', 'stale-read'])).status).toBe(
    1,
  );
  [valid = '', invalid = ''] = findRuns(runs, 2).map((path) => `runs/${path}`);
  const nightly = pastNightlyRuns().slice(-1);
  mkdirSync(join(root, 'nightly', failingNightly().id), { recursive: true });
  writeFileSync(join(root, 'nightly/history.jsonl'), nightly.map((past) => `${JSON.stringify(past)}\n`).join(''));
  server = await serveRuns(0, { runs, nightly: join(root, 'nightly') });
});

afterAll(async () => {
  await server.close();
  rmSync(root, { recursive: true });
});

const body = async (path: string): Promise<string> => (await get(server.url + path)).body;
const json = async (path: string): Promise<{ html: string; version: string; isOver: boolean }> =>
  JSON.parse(await body(path));

/** The folder of a running test, with the first lines of its history. */
function begin(name: string, lines = 60): { readonly path: string; readonly folder: string; readonly rest: string } {
  const path = `runs/${name}/20991231T000000.000Z`;
  const folder = join(root, path);
  mkdirSync(folder, { recursive: true });
  cpSync(join(root, valid, 'test.json'), join(folder, 'test.json'));
  const history = readFileSync(join(root, valid, 'history.jsonl'), 'utf8').split('\n');
  writeFileSync(join(folder, 'history.jsonl'), `${history.slice(0, lines).join('\n')}\n`);
  // Sets the time of the last change into the future, since a slow test could otherwise make the run look dead.
  utimesSync(join(folder, 'history.jsonl'), new Date(), new Date(Date.now() + 1e6));
  return { path, folder, rest: history.slice(lines).join('\n') };
}

function end({ folder }: { readonly folder: string }): void {
  for (const name of ['results.json', 'report.html']) cpSync(join(root, valid, name), join(folder, name));
}

describe('the list', () => {
  it('starts with the newest run, with verdicts and links to reports', async () => {
    const page = await body('');
    const rows = page.slice(page.indexOf('id="runs"')).split('<tr').slice(1);
    expect(rows).toHaveLength(2);
    expect(rows[0]).toMatch(/✗ INVALID.*register on raft.*stale-read.*partition.*sim.*seed 2/s);
    expect(rows[1]).toMatch(/✓ valid.*broadcast on raft.*partition.*sim.*seed 1/s);
    for (const [, link = ''] of page.matchAll(/<a href="\/(runs\/[^"]+)"/g)) {
      expect((await get(server.url + link)).status, link).toBe(200);
    }
  });

  it('escapes the texts of runs, and also lists damaged runs', async () => {
    const { path, folder } = begin('hostile');
    end({ folder });
    const results = JSON.parse(readFileSync(join(folder, 'results.json'), 'utf8'));
    writeFileSync(join(folder, 'results.json'), JSON.stringify({ ...results, summary: HOSTILE }));
    const comparison = `compare?run=${encodeURIComponent(path)}&run=${encodeURIComponent(valid)}`;
    for (const each of ['', comparison, `live/${path}`]) {
      const page = await body(each);
      expect(page).toContain('&lt;img src=x');
      expect(page).not.toContain('<img');
    }
    writeFileSync(join(folder, 'results.json'), '{');
    expect(await body('')).toMatch(/results\.json is not JSON.*broadcast on raft/s);
    rmSync(dirname(folder), { recursive: true });
  });
});

describe('served files', () => {
  it('prevents the page of a run from sending requests', async () => {
    const { headers } = await get(`${server.url}${valid}/report.html`);
    expect(headers['content-type']).toBe('text/html; charset=utf-8');
    expect(headers['content-security-policy']).toMatch(/^sandbox allow-scripts allow-modals; default-src 'none'/);
    const history = await get(`${server.url}${valid}/history.jsonl`);
    expect(history.headers['content-type']).toBe('text/plain; charset=utf-8');
    expect(history.body).toBe(readFileSync(join(root, valid, 'history.jsonl'), 'utf8'));
  });

  it.each([
    ['another host', { host: 'evil.example:7240' }, 'bad-host'],
    ['another page', { origin: 'http://evil.example' }, 'bad-origin'],
    ['the page of a run', { origin: 'null' }, 'bad-origin'],
  ])('answers nothing to %s', async (_title, headers: Record<string, string>, code) => {
    for (const path of ['', 'now', 'rows', `${valid}/report.html`]) {
      const reply = await get(server.url + path, headers);
      expect(reply.status).toBe(403);
      expect(JSON.parse(reply.body)).toMatchObject({ error: { code } });
    }
  });

  it('serves nothing outside the folders of runs and nightly runs', async () => {
    writeFileSync(join(root, 'secret'), 'secret');
    symlinkSync(join(root, 'secret'), join(root, valid, 'link'));
    const paths = [
      'runs/..%2fsecret',
      'runs/%2e%2e/secret',
      `${valid}/link`,
      valid,
      'runs/',
      'nightly/..%2fsecret',
      'secret',
      '%',
    ];
    for (const path of [...paths, 'live/runs/x', 'compare', 'compare?run=a&run=b']) {
      const reply = await get(server.url + path);
      expect(reply.status, path).toBe(404);
      expect(reply.body, path).not.toBe('secret');
    }
  });
});

describe('a comparison', () => {
  it('shows what differs: options, anomalies, success during faults, recovery and faults', async () => {
    const page = await body(`compare?run=${encodeURIComponent(valid)}&run=${encodeURIComponent(invalid)}`);
    const cells = [...page.matchAll(/<tr><th scope="row">(.*?)<\/th><td>(.*?)<\/td><td>(.*?)<\/td><\/tr>/gs)];
    const rows = Object.fromEntries(cells.map(([, name, a, b]) => [name, [a, b]]));
    expect(rows).toMatchObject({
      'workload.name': ['broadcast', 'register'],
      seed: ['1', '2'],
      bug: ['–', 'stale-read'],
    });
    expect(rows['nodes']).toBeUndefined();
    expect(rows['stale-read']?.[0]).toBe('0');
    expect(Number(rows['stale-read']?.[1])).toBeGreaterThan(0);
    for (const name of ['operations that succeeded', 'during partition']) {
      expect(rows[name]).toEqual(Array(2).fill(expect.stringMatching(/^\d+(\.\d)? % \([\d,]+ of [\d,]+\)$/)));
    }
    expect(rows['recovery after the last fault']).toEqual(Array(2).fill(expect.stringMatching(/ m?s$/)));
    expect(rows['1']).toEqual(Array(2).fill(expect.stringMatching(/^<b>partition<\/b> .*1\.0\d\d s – /)));
  });
});

describe('a running test', () => {
  it('is shown with its current state until its verdict is known', async () => {
    const run = begin('live');
    const before = await json('now');
    const okIn = ({ html }: { readonly html: string }): number => Number(/(\d+) ok/.exec(html)?.[1]);
    expect(before.html).toMatch(/broadcast on raft.*0 s of 4 s.*No fault is in force/s);
    expect(okIn(before)).toBeGreaterThan(20);
    // The part that was already read may change, because it is not read again.
    const { length } = readFileSync(join(run.folder, 'history.jsonl'));
    writeFileSync(join(run.folder, 'history.jsonl'), `${' '.repeat(length - 1)}\n`);
    expect(okIn(await json('now'))).toBe(okIn(before));
    const [upToFault = '', fault = ''] = run.rest.split(/(?<=\n)(?=.*"start-partition")/, 2);
    appendFileSync(join(run.folder, 'history.jsonl'), upToFault + fault.slice(0, 40));
    expect((await json('now')).html).toContain('No fault is in force');
    appendFileSync(join(run.folder, 'history.jsonl'), fault.slice(40));
    const during = await json(`now/${run.path}`);
    expect(during.html).toMatch(/running.*1 s of 4 s.*<li>partition .*<\/li>/s);
    expect(okIn(during)).toBeGreaterThan(okIn(before));
    expect(during.isOver).toBe(false);
    end(run);
    expect(await json(`now/${run.path}`)).toMatchObject({ html: expect.stringContaining('✓ valid'), isOver: true });
    const after = await json('now');
    expect(after).toMatchObject({ html: '' });
    expect(after.version).not.toBe(before.version);
    expect((await json('rows')).html).toContain(run.path);
    rmSync(dirname(run.folder), { recursive: true });
  });
});

it('shows a run without a history as starting', async () => {
  const { folder } = begin('starting');
  rmSync(join(folder, 'history.jsonl'));
  expect((await json('now')).html).toContain('starting');
  symlinkSync(join(root, valid, 'history.jsonl'), join(folder, 'history.jsonl'));
  expect((await json('now')).html).toMatch(/starting.*0 ok/);
  rmSync(dirname(folder), { recursive: true });
});

const chromiumPath = needsChromium();

describe.skipIf(!isLong || chromiumPath === false)('in a browser', () => {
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
    // The page's policy forbids other scripts, so the accessibility checker is injected through the browser's debugging interface.
    await page.evaluate(await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
    const { violations } = await page.evaluate<AxeResults>('axe.run()');
    expect(violations.map(({ impact, id, nodes }) => `${impact} ${id}: ${nodes[0]?.html}`)).toEqual([]);
  }

  it('filters, compares, and shows the verdict of a run when it ends', async () => {
    const run = begin('live');
    const page = await open('');
    await expectSound(page);
    await page.fill('#text', 'register stale');
    expect(await page.locator('#runs tr:visible').count()).toBe(1);
    expect(await page.locator('#count').textContent()).toBe('1 of 2 runs');
    await page.reload();
    expect(await page.locator('#runs tr:visible').count()).toBe(1);
    await page.fill('#text', '');
    for (const box of await page.locator('#runs input').all()) await box.check();
    end(run);
    await expect.poll(() => page.locator('#runs tr').count()).toBe(3);
    expect(await page.locator('#now').textContent()).toBe('');
    expect(await page.locator('#runs input:checked').count()).toBe(2);
    await page.click('#marked a');
    expect(await page.locator('h1').textContent()).toBe('Two runs compared');
    await expectSound(page);
    rmSync(dirname(run.folder), { recursive: true });
  });

  it('shows a running test on a phone in dark mode', async () => {
    const run = begin('live');
    const page = await open('', 390, 'dark');
    await expectSound(page);
    await page.click('#now a');
    await expectSound(page);
    end(run);
    await page.click('#report');
    await expect.poll(() => page.title()).toContain('valid');
    rmSync(dirname(run.folder), { recursive: true });
  });

  it('lets the scripts of a report draw charts, but not read other runs', async () => {
    const page = await open(`${valid}/report.html`);
    expect(await page.evaluate('raftChaos.charts.latency !== undefined')).toBe(true);
    expect(await page.evaluate('self.origin')).toBe('null');
    const asked = `fetch('${server.url}now').then(() => 'read', () => 'refused')`;
    expect(await page.evaluate(asked)).toBe('refused');
  });
});
