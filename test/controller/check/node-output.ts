// A service whose output has a failing last line without a line break, and secrets from its `.env` file.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { listFilesRecursive } from '../../../src/base/real/folder-files.ts';
import { run, withDirectory, writeFiles } from '../../cli/command-line.ts';

const secrets = { SIGNING_KEY: 'f3a9c1d27be8405aa6', STRIPE: 'tok_5d1e0c4b7f3a9c1d27be' };

const server = `import { createServer } from 'node:http';
process.loadEnvFile();
console.log('settings', process.env.SIGNING_KEY, process.env.STRIPE, process.env.DB_PASS);
const store = new Map();
let count = 0;
createServer(async (request, response) => {
  let body = '';
  for await (const chunk of request) body += chunk;
  if (++count === 5) {
    for (let dots = 0; dots < Number(process.env.DOTS); dots++) process.stderr.write('.'.repeat(20));
    process.stderr.write('FATAL: checksum mismatch');
  }
  if (request.method === 'PUT') store.set(request.url, body);
  response.end(store.get(request.url) ?? 'null');
}).listen(3000);`;

const systemOf = (dots: number) => `export default {
  name: 'kv', kind: 'service', nodes: 1, program: './server.mjs', port: 3000, survives: [], failurePatterns: [/FATAL/],
  environment: () => ({ DB_PASS: 'sunflowers', DOTS: '${dots}' }),
  clients: { register: (node) => ({ read: (key) => node.get('/' + key), write: (key, value) => node.put('/' + key, value) }) },
};`;

/** The line begins with `dots` writes of 20 characters. */
export function expectWholeAndRedactedOutput(backend: string, dots: number): Promise<void> {
  return withDirectory(async (directory) => {
    const env = Object.entries(secrets).map((pair) => pair.join('='));
    writeFiles(directory, { 'server.mjs': server, 'system.mjs': systemOf(dots), '.env': env.join('\n') });
    const options = `--backend ${backend} --nemesis none --time-limit 1 --rate 20 --seed 1 --final-restart none --json`;
    const { stdout, stderr } = await run(`run --system ./system.mjs ${options}`.split(' '), {}, directory);
    const { anomalies, folder } = JSON.parse(stdout);
    expect(anomalies, stderr).toMatchObject([{ kind: 'failing-line' }]);

    const stored = listFilesRecursive(folder).map(({ path }) => readFileSync(join(folder, path), 'utf8'));
    expect(readFileSync(join(folder, 'nodes/n1/stdout.log'), 'utf8')).toMatch(/^settings( \[redacted\]){3}\n(?!\n)/);
    expect([...Object.values(secrets), 'sunflowers'].filter((value) => stored.join().includes(value))).toEqual([]);
  });
}
