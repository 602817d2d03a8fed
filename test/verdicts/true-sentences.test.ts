// @module-tag integration
// Each sentence of a verdict is compared with what a small server is known to have done.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess } from '../cli/command-line.ts';
import { expectOutputOfFailedStart } from '../cluster/restart-output.ts';
import { moduleOf, withService } from '../support/tiny-service.ts';

const echoServer = "require('node:http').createServer((_, response) => response.end('1')).listen(80);";

/** Simulates a run. Returns its output without line breaks, and the files that it has stored. */
function verdictOf(server: string, fields: string, flags = '') {
  const files = { 'server.cjs': server, 'system.ts': moduleOf(fields) };
  return withService(
    files,
    async (args, folder) => {
      const { status, stdout } = await runInProcess(args);
      const read = (name: string) => readFileSync(join(folder, 'runs/latest', name), 'utf8');
      const stored = { history: read('history.jsonl'), summary: read('summary.md'), report: read('report.html') };
      return { status, printed: stdout.replaceAll(/\s+/g, ' '), ...stored };
    },
    `--backend sim --time-limit 3 ${flags}`.trim(),
  );
}

it('explains a failed start by its own output', () => expectOutputOfFailedStart('sim'));

it('names the one node that is broken, and claims no outage of the others', async () => {
  const server = `let id = 0, isBroken = false;
    const name = process.env.NODE_NAME;
    setTimeout(() => (isBroken = name === 'n3'), 1500);
    require('node:http')
      .createServer((_, response) => response.writeHead(isBroken ? 500 : 200).end(JSON.stringify(name + ++id)))
      .listen(80);`;
  const { printed, summary, report } = await verdictOf(server, "nodes: 3, kind: 'replicated'", '--recovery-timeout 20');
  for (const text of [printed, summary, report]) {
    expect(text.match(/No operation .{0,30}?succeeded for/g)).toContain('No operation on n3 succeeded for');
    expect(text).not.toContain('No operation succeeded for');
  }
});

it.each([
  ['cas', 'register: (node) => ({ read: () => node.get("/"), write: () => node.get("/") })', '"f":"cas"'],
  [
    'readEnd',
    'broadcast: (node) => ({ broadcast: () => node.get("/"), deliveries: async () => ({ boot: 1, messages: [] }) })',
    '"f":"read-end"',
  ],
  [
    'compact and watchFromNow',
    `watch: (node) => ({
      update: async () => ({ revision: (await node.get('/')) + (globalThis.revision = (globalThis.revision ?? 0) + 1), deleted: [] }),
      watch: () => node.get('/'),
      events: async () => (await node.get('/'), []),
    })`,
    '"f":"compact"|"f":"watch","value":{"prefix"',
  ],
])('generates no operation for a client without %s', async (_, client, call) => {
  const { history } = await verdictOf(echoServer, `clients: { ${client} }`, '--keep-going --recovery-timeout 1');
  const calls = history.split('\n').filter((line) => !line.includes('"nemesis"'));
  expect(calls.length).toBeGreaterThan(100);
  expect(calls.filter((line) => new RegExp(`${call}|"error"`).test(line))).toEqual([]);
});

it.each([
  ['at its end, as Knex does', "new Error(query + ' - ' + reason)"],
  [
    'in its cause, as Drizzle does',
    "new Error('Failed query: ' + query + '\\nparams: 1', { cause: new Error(reason) })",
  ],
])('keeps the explanation of a long error that has it %s', async (_, error) => {
  const generate = `async () => {
    const query = 'insert into "orders" (' + '"a_column", '.repeat(200) + '"id") values ($1)';
    const reason = 'duplicate key value violates unique constraint "orders_pkey"';
    if ((await node.get('/')) > 20) throw ${error};
    return Math.random();
  }`;
  const server = "let n = 0; require('node:http').createServer((_, response) => response.end(String(++n))).listen(80);";
  const { printed, summary } = await verdictOf(
    server,
    `clients: { 'unique-ids': (node) => ({ generate: ${generate} }) }`,
  );
  for (const text of [printed, summary]) {
    const quotes = text.split('insert into').slice(1);
    expect(quotes).not.toEqual([]);
    expect(quotes.filter((quote) => !quote.includes('duplicate key'))).toEqual([]);
  }
});
