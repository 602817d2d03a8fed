import { join } from 'node:path';
import { expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { prepareSystem } from '../../../src/controller/spec/user-module.ts';
import { postgres } from '../../../src/simulator/databases/postgres.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { withProgramFiles } from '../../support/sim-programs.ts';
import { specOf } from '../../support/spec.ts';
import { refused, sql, testRefusals } from './postgres.fixtures.ts';

testRefusals(refused.slice(2));

it('warns that race conditions were not tested, and gives no verdict for unsupported SQL', async () => {
  const main = `import http from 'node:http';
    import { connect } from ${JSON.stringify(join(import.meta.dirname, 'programs/queries.mjs'))};
    const db = await connect();
    http.createServer((request, response) => {
      db.query(decodeURIComponent(request.url.slice(1))).catch(() => undefined).then(() => response.end(JSON.stringify(crypto.randomUUID())));
    }).listen(80);`;
  await withProgramFiles({ 'main.mjs': main }, async (folder) => {
    const run = async (sql: string) => {
      const definition: SystemDefinition = {
        ...{
          name: 'ids',
          program: join(folder, 'main.mjs'),
          port: 80,
          nodes: 1,
          dependencies: { db: postgres({ server: 'pglite' }) },
        },
        clients: { 'unique-ids': (node) => ({ generate: () => node.get(`/${encodeURIComponent(sql)}`) }) },
      };
      const system = await prepareSystem(definition, definition.name, null);
      return simulateRun(specOf({ backend: 'sim', system, nemeses: [], timeLimitMs: 1000 }, 1), {
        system: system.definition,
      });
    };
    expect((await run('select 1')).results).toMatchObject({
      valid: true,
      warnings: [expect.stringMatching(/^races .* not tried.*real PostgreSQL/)],
    });
    await expect(run('select pg_sleep(1)')).rejects.toMatchObject({
      code: 'not-simulated',
      remedy: expect.stringContaining("server: 'installed'"),
    });
  });
});

it('creates the configured database, and frees the shared memory of killed servers', async () => {
  const program = join(import.meta.dirname, 'programs/after-kills.mjs');
  const described = { database: "o'shop", sql };
  const lines = await runWithPostgres(program, described);
  expect(lines).toEqual([`database: "o'shop"`, 'rows: "0"', expect.stringMatching(/shared memory: "[1-9]"/)]);
  expect(await runWithPostgres(program, { ...described, ends: [[1500, 'crash']] })).toEqual(lines);
});
