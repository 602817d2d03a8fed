// @module-tag slow

import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readResults, readTestRecord } from '../../../src/controller/store/run-folder.ts';
import { run, withDirectory, writeFiles } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { readRecords } from '../many/records.ts';

/** A set in a file, which survives all but a power cut unless it is synced. */
const serverOf = (sync: string) => `import { appendFileSync, fsyncSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
const file = openSync('/data/log', 'a');
fsyncSync(openSync('/data', 'r'));
createServer(({ method, url }, response) => {
  if (method === 'POST') { appendFileSync(file, '<' + url + '>'); ${sync} }
  const elements = [...readFileSync('/data/log', 'utf8').matchAll(/<(\\/[\\w-]+)\\/(\\d+)>/g)];
  response.end(JSON.stringify(elements.filter(([, key]) => key === url).map(([, , element]) => Number(element))));
}).listen(3000);`;

const system = `export default {
  name: 'unsynced', nodes: 1, program: './server.mjs', port: 3000, survives: ['pause', 'kill', 'power'],
  convergenceMs: 2000,
  clients: { set: (node) => ({ read: (key) => node.get('/' + key), add: (key, n) => node.post('/' + key + '/' + n) }) },
};`;

it.skipIf(!(await needsDocker()))('shrinks a run in Docker to its fault, with a test that shows the fix', () =>
  withDirectory(async (directory) => {
    writeFiles(directory, { 'server.mjs': serverOf(''), 'system.mjs': system });
    const cli = (line: string) => run(`${line} --system ./system.mjs`.split(' '), {}, directory);
    const faults = 'pause,kill,power --final-restart none';
    expect((await cli(`run --backend docker --seed 1 --time-limit 12 --keep-going --nemesis ${faults}`)).status).toBe(
      1,
    );

    const { stdout, stderr, status } = await cli('shrink runs/latest --budget 5m');
    expect(status, stderr).toBe(1);
    expect(stdout).toMatch(/to 1 fault,.*rate: +failed [345] of 5 times.*Its faults:\n.* cut the power of n1\n\n/s);
    expect(globSync('runs/unsynced-set/*', { cwd: directory })).toHaveLength(2);

    const [, path, source] = /copy the report to (\S+), and paste this:\n\n(.*)/s.exec(stdout)!;
    writeFiles(directory, {
      'regression.test.mjs': source!,
      [path!]: readFileSync(join(directory, 'runs/latest/report.html')),
    });
    mkdirSync(join(directory, 'node_modules'));
    symlinkSync(join(import.meta.dirname, '../../..'), join(directory, 'node_modules/raft-chaos'));
    const test = () =>
      spawnSync(process.execPath, ['--test', 'regression.test.mjs'], { cwd: directory, encoding: 'utf8' });
    expect(test()).toMatchObject({ status: 1, stdout: expect.stringContaining('reproduced: ') });
    writeFiles(directory, { 'server.mjs': serverOf('fsyncSync(file);') });
    expect(test()).toMatchObject({ status: 0 });
  }),
);

it.skipIf(!(await needsDocker()))('a night with time to spare shrinks its new failure in Docker', () =>
  withDirectory(async (directory) => {
    writeFiles(directory, { 'server.mjs': serverOf(''), 'system.mjs': system });
    const test = '--system ./system.mjs --backend docker --nemesis pause,kill,power --final-restart none';
    const night = `nightly ${test} --seed 1 --seeds 1 --time-limit 12 --keep-going --budget 30m --nightly-dir out --json`;
    const { status, stdout, stderr } = await run(night.split(' '), {}, directory);
    expect(status, stderr).toBe(1);

    const folder = join(directory, 'out', JSON.parse(stdout).id);
    const small = join(folder, Object.values(readRecords(folder)[0]!.shrunk!)[0]!);
    expect(readResults(small)).toMatchObject({ valid: false, faults: [{ nemesis: 'power' }] });
    expect(readTestRecord(small).shrunkFrom?.size.faults).toBeGreaterThan(1);
  }),
);
