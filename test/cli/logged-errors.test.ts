// @module-tag slow

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { serverOf, withService } from '../support/tiny-service.ts';
import { runInProcess, withDirectory } from './command-line.ts';

/** Simulates a node that hands out ids, and runs `atRestart` at each start but the first. */
function simulate(command: 'run' | 'nightly', atRestart: string, fields = '') {
  return withDirectory(async (directory) => {
    writeFileSync(join(directory, 'package.json'), '{}');
    writeFileSync(
      join(directory, 'server.js'),
      `const fs = require('fs');
      if (fs.existsSync('/data/started')) { ${atRestart} }
      fs.writeFileSync('/data/started', '');
      require('http').createServer((_, response) => response.end(JSON.stringify(crypto.randomUUID()))).listen(8000);`,
    );
    writeFileSync(
      join(directory, 'system.mjs'),
      `export default {
        name: 'toy', kind: 'replicated', program: './server.js', port: 8000, nodes: 1, survives: ['kill'], ${fields}
        clients: { 'unique-ids': (node) => ({ generate: () => node.post('/id', {}) }) },
      };`,
    );
    const options = '--backend sim --nemesis kill --time-limit 6 --recovery-timeout 3 --seed 1'.split(' ');
    const own = command === 'run' ? ['--runs-dir', directory] : ['--nightly-dir', directory, '--seeds', '2'];
    const { status, stdout } = await runInProcess([
      command,
      '--system',
      join(directory, 'system.mjs'),
      ...options,
      ...own,
    ]);
    return { status, text: stdout.replaceAll(/\s+/g, ' ') };
  });
}

const logs = (error: string) =>
  `console.log(${JSON.stringify(`${error}\n\tat org.example.Sync.flush(Sync.java:67)`)});`;
const logsMistake = logs('java.lang.NullPointerException: socket is null');

it('a valid run names a logged programming error, but no I/O error', async () => {
  const { status, text } = await simulate('run', logs('java.net.ConnectException: Connection refused') + logsMistake);
  expect(status).toBe(0);
  expect(text).toContain(
    'n1 logged a programming error: java.lang.NullPointerException: socket is null (at Sync.flush)',
  );
  expect(text).not.toContain('ConnectException');
});

it('a logged programming error makes a run invalid if the system asks for that', async () => {
  expect(await simulate('run', logsMistake, 'failOnLoggedErrors: true,')).toMatchObject({
    status: 1,
    text: expect.stringContaining('signature: logged-error: NullPointerException at Sync.flush '),
  });
});

it('a nightly run fails on an error that a simulated program logs', async () => {
  const { status, text } = await simulate(
    'nightly',
    'try { (function load() { null.x })() } catch (error) { console.error(error) }',
  );
  expect(status).toBe(1);
  expect(text).toMatch(/1 new failure.*signature: logged-error: TypeError at server\.load /);
});

it.each(['6', 'b'])('a crash has one signature, also with the epoch %s in its message', async (epoch) => {
  const { text } = await simulate('run', `${logs(`java.io.IOException: epoch ${epoch}, is behind`)} process.exit(1);`);
  expect(text).toContain('signature: crash: IOException at Sync.flush ');
});

it('the error that ends a node is a crash, and not also a logged error', async () => {
  const { text } = await simulate('run', `${logsMistake} process.exit(1);`);
  expect(text).toContain('signature: crash: NullPointerException at Sync.flush ');
  expect(text).not.toContain('programming error');
});

it('a different crash in the closing phase is a second crash, and not a logged error', () => {
  const server = serverOf(`const fs = require('fs');
    const isRestarted = fs.existsSync('/data/started');
    fs.writeFileSync('/data/started', '');
    const extra = (n) => {
      if (!isRestarted && n === 3) setTimeout(() => new URL('metrics'));
      if (isRestarted && n === 30) setTimeout(() => extra.metrics.flush());
      return 0;
    };`);
  return withService({ 'server.cjs': server }, async (_, folder) => {
    const options = '--backend sim --nemesis kill:at=1:for=0.5 --time-limit 2 --rate 10 --seed 1'.split(' ');
    const paths = ['--system', join(folder, 'system.ts'), '--runs-dir', folder];
    const text = (await runInProcess(['run', ...options, ...paths])).stdout.replaceAll(/\s+/g, ' ');
    expect(text).toContain('signature: crash: TypeError: Invalid URL');
    expect(text).toContain('signature: crash: TypeError: Cannot read');
    expect(text).not.toContain('programming error');
  });
});
