import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { checkCrashes } from '../../../src/checker/health/crashes.ts';
import type { Operation } from '../../../src/history/operation.ts';
import type { TracedMessage } from '../../../src/simulator/tracing/traffic.ts';
import { runSimulated, withProgramFiles } from '../../support/sim-programs.ts';

/**
 * Runs the files `n1.*` and `n2.*` with tracing. Returns their output and the messages that n1
 * sent.
 */
function runTraced(files: Readonly<Record<string, string>>) {
  return withProgramFiles(files, async (folder) => {
    symlinkSync(join(import.meta.dirname, '../../../node_modules'), join(folder, 'node_modules'));
    const names = Object.keys(files).filter((name) => /^n\d\.\w+$/.test(name));
    const programs = Object.fromEntries(names.map((name) => [name.slice(0, 2), join(folder, name)]));
    const messages: TracedMessage[] = [];
    const traced = (line: string): void => void messages.push(JSON.parse(line));
    const lines = await runSimulated(programs, { timeMs: 1000, startMs: { n1: 10 }, traced, showsOrigins: true });
    const sent = messages.filter(({ what, from }) => what === 'sent' && from.startsWith('n1'));
    return { lines: lines.map((line) => line.replace(/^\S+ /, '')), sent };
  });
}

describe('log lines and crashes', () => {
  it('name the line in TypeScript, although the transpiler moves it', { tags: 'integration' }, async () => {
    const code = `console.log('first');
setTimeout(() => {
  throw new Error(hostname());
});
import { hostname } from 'node:os';`;
    const { lines } = await runTraced({ 'n1.ts': code });
    expect(lines[0]).toBe('n1: first <n1.ts:1>');
    expect(lines[2]).toMatch(/ at .*\bn1\.ts:3:\d/);
    expect(lines.at(-1)).toBe('n1: ended: n1 <n1.ts:3>');
  });

  // Column 0 of the built file comes from line 5, and column 18 from line 7.
  const map = JSON.stringify({ version: 3, sources: ['src/app.ts'], names: [], mappings: 'AAIA,kBAEA' });
  it.each([
    ['an adjacent', 'n1.js.map', ['src/app.ts:5', 'src/app.ts:7']],
    ['an inline', `data:application/json;base64,${btoa(map)}`, ['src/app.ts:5', 'src/app.ts:7']],
    ['a missing', 'other.map', ['n1.js:1', 'n1.js:1']],
    ['a malformed', 'n1.js', ['n1.js:1', 'n1.js:1']],
  ])(
    'name the line of minified code with %s source map',
    { tags: 'integration' },
    async (_, url, [logged, crashed]) => {
      const code = `console.log("up");throw Error("down")\n//# sourceMappingURL=${url}`;
      const { lines } = await runTraced({ 'n1.js': code, 'n1.js.map': map });
      expect([lines[0], lines.at(-1)]).toEqual([`n1: up <${logged}>`, `n1: ended: down <${crashed}>`]);
    },
  );

  it("name the connection of a socket's uncaught error", { tags: 'integration' }, async () => {
    const { lines } = await runTraced({
      'n1.cjs': "const net = require('net');\nnet.connect(80, 'n2').write('hello');\nnet.connect(81, 'n2');",
      'n2.cjs': `const net = require('net');
net.createServer((socket) => socket.on('data', () => socket.resetAndDestroy())).listen(80);
net.createServer().listen(81);`,
    });
    expect(lines.at(-1)).toBe('n1: ended: read ECONNRESET <its connection to n2:80, opened at n1.cjs:2>');
  });

  it('are named in the anomaly of the right crash', () => {
    const history = [{ restart: 1 }, {}].map((more, index): Operation => {
      const value = { node: 'n1', exitCode: 1, output: 'Uncaught Error: down', ...more };
      return { index, type: 'info', process: 'nemesis', f: 'node-crash', value };
    });
    const { anomalies } = checkCrashes(history, new Map([['n1', [{ source: 'a.ts:1' }, { source: 'b.ts:2' }]]]));
    expect(anomalies[0]?.sentence).toContain('Uncaught Error: down. That happened at b.ts:2.');
  });
});

describe('outgoing calls', () => {
  it('name their lines if they wait for a shared connection, unless equal calls cannot be distinguished', {
    tags: 'integration',
  }, async () => {
    const { sent } = await runTraced({
      'n1.cjs': `const http = require('http'), agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
http.get('http://n2/a', { agent }, (response) => response.resume());
http.get('http://n2/b', { agent }, (response) => response.resume());
http.get('http://n2/same', { agent }, (response) => response.resume());
http.get('http://n2/same', { agent }, (response) => response.resume());
fetch('http://n2/c?token=hunter2', { method: 'post', headers: { authorization: 'hunter2' } });`,
      'n2.cjs': "require('http').createServer((_, response) => response.end()).listen(80);",
    });
    expect(sent.map(({ text, source }) => `${text} ${source}`).sort()).toEqual([
      'GET /a n1.cjs:2',
      'GET /b n1.cjs:3',
      'GET /same undefined',
      'GET /same undefined',
      'POST /c?token=[redacted] n1.cjs:6',
    ]);
    expect(sent.flatMap(({ headers = [] }) => headers)).toContainEqual(['authorization', '[redacted]']);
  });

  it("name their lines if they wait in pg's pool or in the offline queue of ioredis", {
    tags: 'integration',
  }, async () => {
    const { sent } = await runTraced({
      'n1.cjs': `const pool = new (require('pg').Pool)({ host: 'n2', user: 'shop', max: 1 });
pool.connect().then((client) => {
  pool.query('SELECT $1', [1]);
  pool.query('SELECT 2');
  client.release();
});
const redis = new (require('ioredis'))({ host: 'n2', protocol: 2, enableReadyCheck: false, disableClientInfo: true });
redis.set('a', 1);
redis.incr('b');`,
      'n2.cjs': `const { createServer } = require('net'), ready = 'Z\\0\\0\\0\\x05I';
createServer((socket) => {
  socket.once('data', () => socket.write('R\\0\\0\\0\\x08\\0\\0\\0\\0'));
  socket.on('data', () => socket.write(ready));
}).listen(5432);
createServer().listen(6379);`,
    });
    expect(sent.map(({ text, source }) => `${text} ${source}`).sort()).toEqual([
      "SELECT '1' n1.cjs:3",
      'SELECT 2 n1.cjs:4',
      'incr b n1.cjs:9',
      'set a 1 n1.cjs:8',
    ]);
  });
});
