// @module-tag slow

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, runInProcess } from '../../cli/command-line.ts';
import { moduleOf, serverOf, withService } from '../../support/tiny-service.ts';

const stored = (folder: string, file: string): string => readFileSync(join(folder, 'runs/latest', file), 'utf8');

/** Runs a service whose responses have the value of `expression`, and returns the first. */
function evaluated(expression: string, files = {}, environment = {}): Promise<string> {
  return withService(
    { 'server.cjs': serverOf(`const extra = () => ${expression};`), ...files },
    async (args, folder) => {
      expect(await runInProcess(args, environment)).toMatchObject({ status: 0 });
      return /"value":"1 (.*?)","node"/.exec(stored(folder, 'history.jsonl'))?.[1] ?? '';
    },
  );
}

it('blocks every way to spawn a child process', () => {
  const routes = `const cp = require('child_process'), { promisify } = require('util'), file = __dirname + '/escaped';
    const extra = () => 0;
    for (const route of [
      () => promisify(cp.exec)('touch ' + file),
      () => promisify(cp.execFile)('touch', [file]),
      () => Object.getOwnPropertyDescriptor(cp, 'execSync').value('touch ' + file),
      () => cp.ChildProcess.prototype.spawn.call({}, { file: 'touch', args: ['touch', file] }),
      () => require('vm').runInThisContext('imp' + 'ort("child_process")', { importModuleDynamically: require('vm').constants.USE_MAIN_CONTEXT_DEFAULT_LOADER }).then((real) => real.execSync('touch ' + file)),
    ]) (async () => route())().catch(() => {});`;
  return withService({ 'server.cjs': serverOf(routes) }, async (args, folder) => {
    await runInProcess(args);
    expect(existsSync(join(folder, 'escaped'))).toBe(false);
  });
});

it('hides the real process from evaluated code', async () => {
  const routes = `[new Function('return process.env.REAL')(), require('vm').runInThisContext('process.env.REAL'),
    process.report.getReport().environmentVariables.REAL, new Function('return +new Date()')() - Date.now(),
    require('vm').runInNewContext('+new Date()') - Date.now()]`;
  expect(await evaluated(routes, {}, { REAL: 'real' })).toBe(',,,0,0');
});

it('gives Temporal and UUIDs the virtual time', async () => {
  const times = `[Temporal.Now.instant().epochMilliseconds, Temporal.Now.zonedDateTimeISO().epochMilliseconds,
    Temporal.Now.plainDateTimeISO('UTC').toZonedDateTime('UTC').epochMilliseconds,
    require('vm').runInNewContext('Temporal.Now.instant().epochMilliseconds'),
    parseInt(require('crypto').randomUUIDv7().replace('-', '').slice(0, 12), 16)].map((ms) => ms - Date.now())`;
  expect(await evaluated(times)).toBe('0,0,0,0,0');
});

it.each(['util.debounce', 'util.throttle', 'zlib.zipFiles'])('refuses %s', (name) => {
  const [module, method] = name.split('.');
  const server = serverOf(`const extra = () => require('${module}').${method}(() => {}, 100);`);
  return withService({ 'server.cjs': server }, async (args) => {
    expect((await runInProcess(args)).stderr).toContain(`${name} is not simulated`);
  });
});

it.each([
  ['response.writeHead(200)', true],
  ["response.write('event')", false],
])('a response that stops after %s hangs: %s', (statement, isHang) => {
  const server = `let n = 0;
    require('http').createServer((_, response) => ++n === 5 ? ${statement} : response.end(String(n))).listen(process.env.PORT);`;
  return withService({ 'server.cjs': server }, async (args, folder) => {
    await runInProcess(args);
    expect(stored(folder, 'history.jsonl').includes('"hangs"')).toBe(isHang);
  });
});

it('treats an exit of the real process as a crash of the node', () =>
  withService(
    { 'server.cjs': serverOf("const extra = (n) => n === 9 && new Function('process.exit(0)')();") },
    async (args) => {
      expect((await runInProcess([...args, '--recovery-timeout', '1'])).stdout).toMatch(/^INVALID.*node-crash/s);
    },
  ));

it('gives a program the time zone and the locale of its own environment', async () => {
  const zone = process.env['TZ'];
  const files = { 'system.ts': moduleOf("environment: () => ({ TZ: 'Asia/Tokyo', LANG: 'de_DE.UTF-8' })") };
  expect(await evaluated('[new Date(0).getHours(), 1234.5.toLocaleString()]', files)).toBe('9,1.234,5');
  const temporal = '[Temporal.Now.timeZoneId(), new Temporal.PlainDate(2020, 3, 4).toLocaleString()]';
  expect(await evaluated(temporal, files)).toBe('Asia/Tokyo,4.3.2020');
  expect(process.env['TZ']).toBe(zone);
});

it('rewrites only real import() calls, and keeps CommonJS in sloppy mode', async () => {
  const code = `// import('x')
    exports.all = [new (class { import(rows) { return rows; } })().import(1), 'INTO import (id)', /import (x)/.source, (function () { return !!this; })()];
    Promise.all([...[import /* lazy */ ('node:os')], new Function('m', 'return import(m)')('node:os')]).then((all) => exports.all.push(all.map((os) => os.hostname())));`;
  // A large file is not transpiled, like those of packages.
  const files = { 'small.cjs': code, 'large.cjs': code + ' '.repeat(500_000) };
  const program = serverOf(
    "const [a, b] = [require('./small.cjs'), require('./large.cjs')], extra = () => a.all + ';' + b.all;",
  );
  const expected = '1,INTO import (id),import (x),true,n1,n1';
  expect(await evaluated('', { ...files, 'server.cjs': program })).toBe(`${expected};${expected}`);
});

it.each(['broken.mjs', 'broken.ts', 'broken.cjs'])('fails on the syntax error in %s', (name) =>
  withService(
    { [name]: '\nconst = ;', 'server.cjs': serverOf(`require('./${name}'); const extra = () => 0;`) },
    async (args) => {
      const { status, stdout, stderr } = await runInProcess(args);
      expect(stdout + stderr).toMatch(/SyntaxError: Unexpected token/);
      expect(stdout + stderr).toContain(`${name}:2`);
      expect(status).not.toBe(0);
    },
  ),
);

it('fails on the import of a name that is not exported', () =>
  withService(
    {
      'lib.mjs': 'export let some;',
      'user.mjs': "import { some, other } from './lib.mjs';",
      'server.cjs': serverOf("import('./user.mjs'); const extra = () => 0;"),
    },
    async (args) => {
      const { status, stdout, stderr } = await runInProcess(args);
      expect(stdout + stderr).toContain("does not provide an export named 'other'");
      expect(status).not.toBe(0);
    },
  ));

it('shows both copies of the module the same variables, and stores them for replay without secrets', () => {
  const fields = `environment: () => ({ SHOWN: process.env.LATE }),
    clients: { 'unique-ids': (node) => ({ generate: async () => [await node.get('/'), MODE, API_TOKEN?.length].join() }) }`;
  const files = {
    'system.ts': moduleOf(fields, 'const { MODE, API_TOKEN, DATABASE } = process.env;'),
    'server.cjs': serverOf('const extra = () => process.env.SHOWN;'),
  };
  return withService(files, async (args, folder) => {
    const secrets = { API_TOKEN: 'hunter2', DATABASE: 'postgres://me:hunter2@db' };
    await runInProcess(args, { MODE: 'strict', LATE: '42', ...secrets });
    expect(stored(folder, 'history.jsonl')).toContain('"1 42,strict,7"');
    expect(stored(folder, 'test.json') + stored(folder, 'report.html')).not.toContain('hunter2');
    const replay = ['replay', join(folder, 'runs/latest'), ...args.slice(-4)];
    expect((await run(replay, { MODE: 'lax' })).stderr).toContain('export MODE=strict');
    const replayed = await run(replay, { MODE: 'strict', API_TOKEN: 'hunter2' });
    expect(replayed.stdout).toContain('1 of 1 had the same history');
    expect(replayed.stderr).toMatch(/variable DATABASE\b.*secret/);
  });
});

it('gives the same history in any time zone and locale', () => {
  const values = `const { performance, monitorEventLoopDelay } = require('perf_hooks'), vm = require('vm');
    const delay = monitorEventLoopDelay({ resolution: 1 }); delay.enable();
    const extra = () => [new Date(), new Date().toLocaleString(), 1234.5.toLocaleString('xx'), 'ä'.localeCompare('z'),
      new Intl.DateTimeFormat('en', { timeStyle: 'medium' }).format(), vm.runInNewContext('[Math.random(), Date(), 1.5.toLocaleString()]'),
      performance.eventLoopUtilization().utilization, delay.max, require('v8').getHeapStatistics().used_heap_size];`;
  return withService({ 'server.cjs': serverOf(values) }, async (args, folder) => {
    expect((await run(args, { TZ: 'UTC', LC_ALL: 'C' })).status).toBe(0);
    const first = stored(folder, 'history.jsonl');
    await run(args, { TZ: 'Asia/Tokyo', LC_ALL: 'sv_SE.UTF-8' });
    expect(stored(folder, 'history.jsonl')).toBe(first);
    expect(first).toContain('GMT+0000 (Coordinated Universal Time)');
  });
});
