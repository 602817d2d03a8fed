// @module-tag integration

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run } from '../../cli/command-line.ts';
import { needsPostgres } from '../../support/needs.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { scaled } from '../../support/scale.ts';
import { moduleOf, serverOf, withService } from '../../support/tiny-service.ts';

const withServer = it.runIf(needsPostgres());
const clients = join(import.meta.dirname, 'programs/clients.mjs');

withServer('keeps session state per client', async () => {
  const lines = await runWithPostgres(clients);
  expect(lines).toEqual([
    'names of prepared statements: [1,2,1]',
    'settings: ["\\"$user\\", public","other"]',
    'custom settings: ["","A","B"]',
    'roles: ["postgres","web","web"]',
    'a temporary table of a client that has ended: "no error"',
    'notifications: ["a1","b2","b3"]',
    'settings made by a function: ["B","F"]',
    'after another client has discarded all: ["B",2]',
    'advisory lock of a client that ends: [false,true]',
    'no update is lost with a lock: 2',
    'errors: ["22012","25P02"]',
    'still failed: "25P02"',
    'after it: [1,1]',
    'a savepoint: 7',
    'a transaction without an end: 1',
    'unknown database: "3D000"',
    'random: "string"',
    'time: true',
    'extension: 36',
  ]);
  expect(await runWithPostgres(clients)).toEqual(lines);
});

const sql = 'create table rows (value int)';
const writer = join(import.meta.dirname, 'programs/writer.mjs');
const seeds = Array.from({ length: scaled(1) }, (_, index) => index + 1);

withServer.each(seeds)('keeps all acknowledged rows through kills and power cuts: seed %i', async (seed) => {
  const ends = [
    [1500 + 37 * seed, 'powerLoss'],
    [3100 + 53 * seed, 'crash'],
    [5500 + 11 * seed, 'powerLoss'],
  ] as const;
  expect(await runWithPostgres(writer, { seed, sql, ends })).toEqual(['true 0']);
});

const withDb = (options = '') => ({ 'system.ts': moduleOf(`dependencies: { db: postgres(${options}) }`) });

describe('with neither PostgreSQL nor Docker', { tags: 'slow' }, () => {
  // An empty PATH hides `docker` and `postgres`. Debian's folder is searched too, so this hides
  // that.
  const preload = {
    'hide.cjs': `const fs = require('node:fs');
      const { existsSync } = fs;
      fs.existsSync = (path) => path !== '/usr/lib/postgresql' && existsSync(path);
      require('node:module').syncBuiltinESMExports();`,
  };
  const runWithoutServers = (args: readonly string[], folder: string) =>
    run(args, { PATH: folder, NODE_OPTIONS: `--require ${join(folder, 'hide.cjs')}` }, folder);

  it.each([
    ['a run', []],
    ['a swarm', ['--seeds', '2']],
  ])('%s stops before it starts, and names both ways to get a server', (_, flags) =>
    withService({ ...withDb(), ...preload }, async (args, folder) => {
      const { status, stderr } = await runWithoutServers([...args, ...flags], folder);
      expect(status, stderr).toBe(255);
      expect(stderr).toMatch(/apt\s+install\s+postgresql.*Docker/s);
      expect(existsSync(join(folder, 'runs'))).toBe(false);
    }),
  );

  it.runIf(needsPostgres())('a replay stops before it starts, and asks for the server of its run', () =>
    withService({ ...withDb(), ...preload }, async (args, folder) => {
      expect((await run(args)).status).toBe(0);
      const stored = readdirSync(join(folder, 'runs'), { recursive: true });

      const { status, stderr } = await runWithoutServers(['replay', 'runs/latest', '--system', './system.ts'], folder);
      expect(status, stderr).toBe(255);
      expect(stderr).toMatch(/apt\s+install\s+postgresql/);
      expect(readdirSync(join(folder, 'runs'), { recursive: true })).toEqual(stored);
    }),
  );
});

describe.runIf(needsPostgres())('a simulated server', { tags: 'slow' }, () => {
  const hastyClient = serverOf(`const extra = () => 0;
    const client = new (require('pg').Client)('postgres://postgres@db/postgres');
    client.connect().then(() => client.query('set synchronous_commit = off'));`);

  it.each([
    ['its settings', withDb("{ settings: { synchronous_commit: 'off' } }")],
    ['a client', { ...withDb(), 'server.cjs': hastyClient }],
  ])('reports that it cannot lose commits, if that is allowed by %s', (_, files) =>
    withService(files, async (args) => {
      const { status, stdout } = await run([...args, '--json']);
      expect(status).toBe(0);
      expect(stdout).toContain('loss of unsynced commits');
    }),
  );

  it('creates the configured database, and keeps it through a kill', async () => {
    const program = join(import.meta.dirname, 'programs/after-kills.mjs');
    const options = { database: "o'shop", sql: 'create table rows (value int)', ends: [[1500, 'crash']] } as const;
    expect(await runWithPostgres(program, options)).toEqual([`database: "o'shop"`, 'rows: "0"']);
  });
});
