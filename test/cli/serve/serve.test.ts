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
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { LoopbackServer } from '../../../src/base/real/loopback-server.ts';
import { serveRuns } from '../../../src/cli/serve/server.ts';
import { findRuns } from '../../../src/controller/store/run-list.ts';
import { saveNight } from '../../../src/runner/nightly/ledger.ts';
import { failingNightly, pastNightlyRuns } from '../../runner/nightly/report/fixtures.ts';
import { SharedPage } from '../../support/browser.ts';
import { get } from '../../support/get.ts';
import { needsChromium } from '../../support/needs.ts';
import { runInProcess } from '../command-line.ts';

let root: string;
let server: LoopbackServer;
/** The path of a valid run, as used in URLs. */
let valid: string;

/** The folder of a running test, with the first lines of its history. */
function begin(name: string, lines = 60): { readonly path: string; readonly folder: string; readonly rest: string } {
  const path = `runs/${name}/20991231T000000.000Z`;
  const folder = join(root, path);
  mkdirSync(folder, { recursive: true });
  cpSync(join(root, valid, 'test.json'), join(folder, 'test.json'));
  const history = readFileSync(join(root, valid, 'history.jsonl'), 'utf8').split('\n');
  writeFileSync(join(folder, 'history.jsonl'), `${history.slice(0, lines).join('\n')}\n`);
  // Sets the time of the last change into the future, since a slow test could otherwise make the
  // run look dead.
  utimesSync(join(folder, 'history.jsonl'), new Date(), new Date(Date.now() + 1e6));
  return { path, folder, rest: history.slice(lines).join('\n') };
}

function end({ folder }: { readonly folder: string }): void {
  for (const name of ['results.json', 'report.html']) {
    cpSync(join(root, valid, name), join(folder, name));
  }
}

const HOSTILE = `</script></td><img src=x onerror="document.title='broken'">`;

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
  [valid = ''] = findRuns(runs, 2).map((path) => `runs/${path}`);
  mkdirSync(join(root, 'nightly', failingNightly().id), { recursive: true });
  saveNight(join(root, 'nightly'), { nights: [], failures: [] }, pastNightlyRuns().at(-1)!, []);
  server = await serveRuns(0, { runs, nightly: join(root, 'nightly') });
});

afterAll(async () => {
  await server.close();
  rmSync(root, { recursive: true });
});

const body = async (path: string): Promise<string> => (await get(server.url + path)).body;

describe('the list', () => {
  it('starts with the newest run, with verdicts and links to reports', async () => {
    const page = await body('');
    const rows = page.split('<tr').slice(2, 4);
    expect(rows[0]).toMatch(/INVALID.*raft-register-stale-read/s);
    expect(rows[1]).toMatch(/valid.*raft-broadcast/s);
    for (const [, link = ''] of page.matchAll(/<a href="\.\/(runs\/[^"]+)"/g)) {
      expect((await get(server.url + link)).status, link).toBe(200);
    }
  });

  it('escapes the texts of runs, and also lists damaged runs', async () => {
    const { folder } = begin('hostile');
    end({ folder });
    const results = JSON.parse(readFileSync(join(folder, 'results.json'), 'utf8'));
    writeFileSync(join(folder, 'results.json'), JSON.stringify({ ...results, valid: 'unknown', summary: HOSTILE }));
    expect(await body('')).toContain('&lt;img src=x');
    expect(await body('')).not.toContain('<img');
    writeFileSync(join(folder, 'results.json'), '{');
    expect(await body('')).toMatch(/results\.json is not JSON/);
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
  ])('serves nothing to %s', async (_title, headers: Record<string, string>, code) => {
    for (const path of ['', `${valid}/report.html`]) {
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
    for (const path of [...paths, 'runs/x/report.html', 'runs/..%2freport.html']) {
      const reply = await get(server.url + path);
      expect(reply.status, path).toBe(404);
      expect(reply.body, path).not.toBe('secret');
    }
  });
});

describe('the report of a running test', () => {
  const badgeOf = async (path: string): Promise<string | undefined> =>
    /class="badge[^>]*>([^<]*)/.exec(await body(`${path}/report.html`))?.[1];

  it('shows the history so far in the sandbox, without a verdict, until the report is stored', async () => {
    const run = begin('live');
    const report = `${run.path}/report.html`;
    expect(await body('')).toMatch(/running.*live\/2099/s);
    expect((await get(server.url + report)).headers['content-security-policy']).toMatch(/^sandbox /);
    const before = await body(report);
    // The last line is still being written.
    appendFileSync(join(run.folder, 'history.jsonl'), run.rest.slice(0, -20));
    expect((await body(report)).length).toBeGreaterThan(before.length);
    expect(await badgeOf(run.path)).toBe('running');
    end(run);
    expect(await badgeOf(run.path)).toBe('✓ valid');
    rmSync(dirname(run.folder), { recursive: true });
  });

  it('shows the anomalies that the run has found so far', async () => {
    const { path, folder } = begin('decided');
    const test = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8'));
    const anomalies = [{ kind: 'lost', sentence: 'm7 is gone.', timeNs: 8e9 }];
    writeFileSync(join(folder, 'test.json'), JSON.stringify({ ...test, anomalies }));
    for (const page of ['', `${path}/report.html`]) {
      expect(await body(page)).toMatch(/>running<\/span> <span[^>]*>✗ INVALID.*lost at 8.0 s: m7 is gone/s);
    }
    rmSync(dirname(folder), { recursive: true });
  });

  it('is shown before its history begins, and is not running once it has gone silent', async () => {
    const { path, folder } = begin('starting');
    utimesSync(join(folder, 'history.jsonl'), 0, 0);
    expect(await badgeOf(path)).toBe('? unknown');
    writeFileSync(join(folder, 'history.jsonl'), '');
    expect(await badgeOf(path)).toBe('running');
    rmSync(join(folder, 'history.jsonl'));
    expect(await badgeOf(path)).toBe('running');
    rmSync(dirname(folder), { recursive: true });
  });
});

const chromiumPath = needsChromium();

describe.skipIf(chromiumPath === false)('in a browser', { tags: 'slow' }, () => {
  let browser: SharedPage;

  // A page that reloads itself could interrupt the next test's navigation.
  beforeEach(async () => {
    browser = await SharedPage.launch(chromiumPath);
  });
  afterEach(() => browser.close());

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
    await page.uncheck('#refresh');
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

  it('adds a new run to the list, and leaves the focus where it was', async () => {
    const page = await open('');
    const link = `a[href*="${valid}"]`;
    await page.focus(link);
    const run = begin('later');
    await page.locator('a[href*="/later/"]').waitFor();
    await page.locator(`${link}:focus`).waitFor();
    rmSync(dirname(run.folder), { recursive: true });
  });

  it('keeps the focus in a running test, and does not say that it has ended', async () => {
    const run = begin('focused', 200);
    const page = await open(`${run.path}/report.html`);
    expect(await page.locator('main').textContent()).not.toContain('the run ended');
    await page.getByRole('button', { name: 'Zoom in' }).focus();
    await page.waitForEvent('load');
    await expect.poll(() => page.evaluate('document.activeElement.ariaLabel')).toBe('Zoom in');
    rmSync(dirname(run.folder), { recursive: true });
  });

  it('shows the latest run under its link', async () => {
    const page = await open('runs/latest/report.html');
    expect(await page.locator('#verdict .badge').textContent()).toMatch(/valid/i);
  });

  it('lets the scripts of a report draw charts, but not read other runs', async () => {
    const page = await open(`${valid}/report.html`);
    expect(await page.evaluate('raftChaos.charts.latency !== undefined')).toBe(true);
    expect(await page.evaluate('self.origin')).toBe('null');
    const script = `fetch('${server.url}').then(() => 'read', () => 'refused')`;
    expect(await page.evaluate(script)).toBe('refused');
  });
});
