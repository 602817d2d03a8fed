import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Results } from '../../../src/checker/verdict.ts';
import { runInProcess } from '../../cli/command-line.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';

/** Returns the errors of a run in which `fail` handles the fifth request, and calls `respond`. */
function errorsOf(fail: string, { prelude = '', fields = '' } = {}): Promise<string[]> {
  const server = `${prelude}
const log = (text) => console.error(new Error(text));
const turns = (count, then) => (count === 0 ? then() : setImmediate(() => turns(count - 1, then)));
let n = 0;
require('node:http').createServer((_, response) => {
  const respond = () => response.writeHead(500).end();
  if (++n === 5) { ${fail} } else { response.end(String(n)); }
}).listen(process.env.PORT);`;
  return withService({ 'server.cjs': server, 'system.ts': moduleOf(fields) }, async (args, folder) => {
    await runInProcess(args);
    const { errors = [] } = JSON.parse(readFileSync(join(folder, 'runs/latest/results.json'), 'utf8')) as Results;
    return errors.map(({ message }) => message);
  });
}

it.each([
  ['before it', "log('mine'); respond();"],
  ['in an immediate, as Express does', "turns(1, () => log('mine')); respond();"],
  ['with fs.write, as pino does', "require('fs').write(1, new Error('mine').stack, () => {}); respond();"],
  ['many turns later', "turns(9, () => log('mine')); respond();"],
  ['when it has been sent', "response.on('finish', () => log('mine')); respond();"],
  [
    'while other work logs too',
    "setTimeout(() => log('other'), 1); setTimeout(() => { turns(1, () => log('mine')); respond(); }, 1);",
  ],
])('a 5xx has the error that is logged %s', { tags: 'integration' }, async (_, fail) => {
  expect(await errorsOf(fail)).toEqual([expect.stringMatching(/; logged Error: mine$/)]);
});

it('a 5xx does not get what another event logs at the same moment', async () => {
  const errors = await errorsOf("setTimeout(() => turns(1, () => log('other')), 1); setTimeout(respond, 1);");
  expect(errors).toEqual([expect.not.stringContaining('logged')]);
});

it("a 5xx has PostgreSQL's error, also after a rollback", { tags: 'integration' }, async () => {
  const prelude = "const pool = new (require('pg').Pool)({ host: 'db', user: 'postgres', max: 1 });";
  const fail = `pool.connect().then(async (client) => {
    await client.query('BEGIN');
    await client.query('SELECT 1 / 0').catch(() => client.query('ROLLBACK'));
    respond();
  });`;
  const errors = await errorsOf(fail, { prelude, fields: 'dependencies: { db: postgres() }' });
  expect(errors).toEqual([expect.stringMatching(/; PostgreSQL reported division by zero$/)]);
});
