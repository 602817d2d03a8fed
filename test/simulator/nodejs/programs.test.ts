import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runSimulated, withProgramFiles } from '../../support/sim-programs.ts';

const server = `
import { createServer } from 'node:http';

const received: string[] = [];
createServer((request, response) => {
  request.setEncoding('utf8').on('data', (text: string) => received.push(text));
  request.on('end', () => response.end(JSON.stringify({ received, from: request.socket.remoteAddress })));
}).listen(80, () => console.log('listens'));
`;

const client = `
const ask = async () => {
  const response = await fetch('http://server/', { method: 'POST', body: String(Math.random()) });
  console.log(response.status, await response.text(), response.headers.get('date'), new Date().toISOString());
};
setInterval(ask, 1000);
`;

it('runs unmodified programs deterministically in virtual time', async () => {
  await withProgramFiles({ 'server.ts': server, 'client.js': client }, async (folder) => {
    const programs = { server: join(folder, 'server.ts'), client: join(folder, 'client.js') };
    const lines = await runSimulated(programs, { timeMs: 3500 });
    expect(lines).toHaveLength(4);
    expect(lines[0]).toBe('0.000 server: listens');
    expect(lines[3]).toMatch(
      /^300\d\.\d+ client: 200 {"received":\["0\.\d+","0\.\d+","0\.\d+"\],"from":"::ffff:10\.0\.0\.2"} Tue, 01 Dec 2026 00:00:03 GMT 2026-12-01T00:00:03/,
    );
    expect(await runSimulated(programs, { timeMs: 3500 })).toEqual(lines);
    expect(await runSimulated(programs, { timeMs: 3500, seed: 8 })).not.toEqual(lines);
  });
});

it('gives all exports of a CommonJS module as its default export', async () => {
  const files = {
    'program.mjs': "import all from './compiled.js';\nconsole.log(all.shown);",
    'compiled.js': 'exports.__esModule = true;\nexports.shown = 1;',
    'package.json': '{}',
  };
  await withProgramFiles(files, async (folder) => {
    expect(await runSimulated({ n1: join(folder, 'program.mjs') })).toEqual(['0.000 n1: 1']);
  });
});

it('gives each process its own copy of a JSON file, and never executes its content', async () => {
  const files = {
    'program.cjs': `const table = require('./table.json');
table.rows[0].count += 1;
console.log(table.rows[0].count, Object.keys(require('./odd.json')).join());
try { require('./code.json'); } catch (error) { console.log(error.name); }`,
    'table.json': '\uFEFF{ "rows": [{ "count": 1 }] }',
    'odd.json': '{ "\\u005f_proto__": { "a": 1 } }',
    'code.json': '{ "a": 1 + 1 }',
  };
  await withProgramFiles(files, async (folder) => {
    const file = join(folder, 'program.cjs');
    const names = ['n1', 'n2', 'n3'];
    const lines = await runSimulated(Object.fromEntries(names.map((name) => [name, file])));
    expect(lines).toEqual(names.flatMap((name) => [`0.000 ${name}: 2 __proto__`, `0.000 ${name}: SyntaxError`]));
  });
});

it.each([
  [
    "require('node:child_process').exec('true')",
    'the child process `true` is not simulated (called at program.js:1:31)',
  ],
  ["require('node:fs').symlinkSync('/tmp/x', '/tmp/y')", 'fs.symlinkSync is not simulated (called at program.js:1:20)'],
])('blocks escapes from the simulation: %s', async (code, message) => {
  await withProgramFiles({ 'program.js': code }, async (folder) => {
    const file = join(folder, 'program.js');
    const lines = await runSimulated({ n1: file });
    expect(lines.at(-1)).toBe(`0.000 n1: ended: ${message}`);
  });
});

it('keeps real setImmediate callbacks working when a program uses the real globals', async () => {
  const code =
    "const real = new Function('return this')(); for (let i = 0; i < 9; i++) real.clearImmediate(real.setImmediate(() => {}));";
  await withProgramFiles({ 'program.js': code }, async (folder) => {
    await runSimulated({ n1: join(folder, 'program.js') });
    await new Promise((resolve) => setImmediate(resolve));
  });
});
