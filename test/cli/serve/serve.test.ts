import { appendFileSync, readFileSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { get } from '../../support/get.ts';
import { begin, end, root, server, setUp, valid } from './serve.fixtures.ts';

const HOSTILE = `</script></td><img src=x onerror="document.title='broken'">`;

setUp();

const body = async (path: string): Promise<string> => (await get(server.url + path)).body;

describe('the list', () => {
  it('starts with the newest run, with verdicts and links to reports', async () => {
    const page = await body('');
    const rows = page.split('<tr').slice(2, 4);
    expect(rows[0]).toMatch(/INVALID.*raft-register-partition-stale-read/s);
    expect(rows[1]).toMatch(/valid.*raft-broadcast-partition/s);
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
  ])('answers nothing to %s', async (_title, headers: Record<string, string>, code) => {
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
