import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { codeCacheFolder } from '../../../src/base/real/code-cache-folder.ts';
import { dumpMigrated } from '../../../src/simulator/databases/postgres/migration-command.ts';
import { readMigrations } from '../../../src/simulator/databases/postgres/migration-folder.ts';
import { postgres } from '../../../src/simulator/databases/postgres.ts';
import { defineSystem } from '../../../src/system/define-system.ts';
import type { PrepareRequest } from '../../../src/system/definition.ts';
import { skippedPreparations } from '../../../src/system/dependencies.ts';
import { run, withDirectory } from '../../cli/command-line.ts';
import { needsPostgres } from '../../support/needs.ts';

type Files = Readonly<Record<string, string>>;

function write(folder: string, files: Files): string {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

it('warns that a Compose project gets no migrations', () => {
  const system = defineSystem({
    name: 'shop',
    port: 80,
    image: { compose: 'shop', services: ['api', 'db', 'plain'] },
    dependencies: { db: postgres({ migrations: './m' }), plain: postgres() },
    clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
  });
  expect(skippedPreparations(system, 'docker')).toEqual([expect.stringMatching(/^db /)]);
  expect(skippedPreparations(system, 'sim')).toEqual([]);
  expect(skippedPreparations({ ...system, image: 'shop' }, 'docker')).toEqual([]);
});

it.each<[string, Files]>([
  [
    'Prisma',
    {
      '0_init/migration.sql': 'A',
      '0_init/down.sql': 'X',
      '20260101_b/migration.sql': 'B C',
      'migration_lock.toml': 'X',
    },
  ],
  [
    'Drizzle',
    {
      'meta/_journal.json': '{"entries":[{"tag":"1_a"},{"tag":"0_b"}]}',
      '1_a.sql': 'A',
      '0_b.sql': 'B C',
      '2_c.sql': 'X',
    },
  ],
  ['Flyway', { 'V2__a.sql': 'A', 'V2_1__b.sql': 'B', 'U2__a.sql': 'X', 'R__view.sql': 'C' }],
  ['golang-migrate', { '9_a.up.sql': 'A', '9_a.down.sql': 'X', '10_b.up.sql': 'B C' }],
  ['suffixes', { '1-a-up.sql': 'A', '1-a-down.sql': 'X', '2_cool_down.sql': 'B C' }],
  [
    'comments',
    {
      '1.sql': '-- migrate:up\nA\n-- migrate:down\nX',
      '2.sql': '-- +goose Down\nX\n-- +goose Up\nB',
      '3.sql': '-- down to earth\nC\n-- Down Migration\r\nX',
    },
  ],
])('reads only the up migrations, in order: %s', (_, files) =>
  withDirectory(async (folder) => {
    expect(readMigrations(write(folder, files)).flatMap(({ sql }) => sql.match(/\b[A-Z]\b/g))).toEqual(['A', 'B', 'C']);
  }),
);

it.each<[string, Files]>([
  ['no SQL files', {}],
  ['is not SQL', { '1_a.sql': '', '2_b.ts': '' }],
  ['does not begin with a version', { '1_a.sql': '', 'schema.sql': '' }],
])('refuses a folder: %s', (message, files) =>
  withDirectory(async (folder) => expect(() => readMigrations(write(folder, files))).toThrow(message)),
);

/** Runs a service whose IDs begin with the row that the migrations have put into the table `t`. */
function runService(folder: string, options: string) {
  write(folder, {
    'package.json': '{}',
    'server.cjs': `const pool = new (require('pg').Pool)({ host: process.env.DB_HOST, user: 'app', database: 'shop' });
      require('http').createServer(async (_, response) => {
        const { rows } = await pool.query('select v from t');
        response.setHeader('content-type', 'application/json').end(JSON.stringify(rows[0].v + Math.random()));
      }).listen(80);`,
    'system.mjs': `import { defineSystem, postgres } from 'raft-chaos';
      export default defineSystem({
        name: 'migrated', program: './server.cjs', port: 80, nodes: 1, environment: () => ({ DB_HOST: 'db' }),
        dependencies: { db: postgres({ user: 'app', database: 'shop', ${options} }) },
        clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
      });`,
  });
  const flags = '--backend sim --seed 1 --nemesis none --time-limit 2 --rate 30'.split(' ');
  return run(['run', '--system', join(folder, 'system.mjs'), '--runs-dir', join(folder, 'runs'), ...flags]);
}

function withProject(files: Files, test: (folder: string) => Promise<void>) {
  return withDirectory((folder) => {
    symlinkSync(join(import.meta.dirname, '../../../node_modules'), join(folder, 'node_modules'));
    return test(write(folder, files));
  });
}

const withServer = it.runIf(needsPostgres());

withServer('commits each migration of a folder on its own', { tags: 'slow', timeout: 120_000 }, () =>
  withProject(
    {
      'm/1.sql': `create type e as enum ('a'); create table t (v e)`,
      'm/2.sql': `alter type e add value 'b'; set search_path = ''`,
      'm/3.sql': `insert into t values ('b')`,
    },
    async (folder) => {
      const { status, stderr } = await runService(folder, "migrations: 'm'");
      expect(status, stderr).toBe(0);
    },
  ),
);

const migrate = `const client = new (require('pg').Client)({ host: process.env.DB_HOST, port: 5432 });
  require('assert').match(process.env.DIRECT_URL, /@127.0.0.1:/);
  client.connect().then(() => client.query('create role r; create table t as select gen_random_uuid() v; grant all on t to r')).then(() => client.end());`;

withServer('reuses the result of a command until the project changes', { tags: 'slow', timeout: 180_000 }, () =>
  withProject({ 'migrate.cjs': migrate, '.env': 'DIRECT_URL="postgres://production/shop"' }, async (folder) => {
    const history = async (): Promise<string> => {
      const { status, stderr } = await runService(
        folder,
        "migrations: { command: 'node migrate.cjs', allowHostNetwork: true }",
      );
      expect(status, stderr).toBe(0);
      return readFileSync(join(folder, 'runs/latest/history.jsonl'), 'utf8');
    };
    write(folder, { '.shared/1.sql': '' });
    symlinkSync('.shared', join(folder, 'linked'));
    symlinkSync('.', join(folder, 'cycle'));
    const first = await history();
    expect(await history()).toBe(first);
    write(folder, { 'src/runs/run.entity.ts': '' });
    const second = await history();
    expect(second).not.toBe(first);
    write(folder, { '.shared/2.sql': '' });
    expect(await history()).not.toBe(second);
  }),
);

withServer(
  'refuses a replay that differs only because the dump was made again',
  { tags: 'slow', timeout: 240_000 },
  () =>
    withProject({ 'migrate.cjs': migrate, '.env': 'DIRECT_URL="postgres://replayed/shop"' }, async (folder) => {
      await runService(folder, "migrations: { command: 'node migrate.cjs', allowHostNetwork: true }");
      const original = realpathSync(join(folder, 'runs/latest'));
      const { project } = JSON.parse(readFileSync(join(original, 'test.json'), 'utf8')).cluster.dumps.db;
      const cache = codeCacheFolder()!;
      for (const name of readdirSync(cache).filter((each) => each.startsWith('migrations-'))) {
        rmSync(join(cache, name, `${project}.sql`), { force: true });
      }

      const paths = ['--system', join(folder, 'system.mjs'), '--runs-dir', join(folder, 'runs')];
      const { status, stdout, stderr } = await run(['replay', original, ...paths]);
      expect(stdout + stderr).toMatch(/different\s+initial\s+data\s+in\s+db/);
      expect(status).not.toBe(0);
    }),
);

// Without the preload in NODE_OPTIONS, Node.js connects like a tool in any other language.
const hasNamespaces = spawnSync('unshare', ['-rnm', 'ip', 'link', 'set', 'lo', 'up']).status === 0;

withServer.each(hasNamespaces ? ['node', 'NODE_OPTIONS= node'] : ['node'])(
  'keeps a command from a real database on another port: %s',
  { tags: 'slow', timeout: 120_000 },
  async (tool) => {
    let connections = 0;
    const real = createServer((socket) => {
      connections++;
      socket.destroy();
    }).unref();
    await once(real.listen(0, '127.0.0.1'), 'listening');
    const { port } = real.address() as AddressInfo;
    const script = `new (require('pg').Client)({ host: '127.0.0.1', port: ${port} }).connect();`;
    await withProject({ 'migrate.cjs': script }, async (folder) => {
      const { stderr } = await runService(
        folder,
        `migrations: { command: '${tool} migrate.cjs', allowHostNetwork: true }`,
      );
      real.close();
      expect(connections).toBe(0);
      expect(stderr).toContain(`127.0.0.1:${port}`);
    });
  },
);

withServer.each([
  [`{ command: 'echo broken >&2; exit 3', allowHostNetwork: true }`, /status 3.*broken/s],
  [`{ command: 'sleep 500 &', allowHostNetwork: true }`, /without\s+connecting/],
  [`{ comand: 'true' }`, /did you mean migrations.command/],
  [`'m'`, /1.sql:\s+syntax/],
])('gives no verdict if the migrations fail: %s', { tags: 'slow', timeout: 120_000 }, (migrations, message) =>
  withProject({ 'm/1.sql': 'nonsense' }, async (folder) => {
    expect(await runService(folder, `migrations: ${migrations}`)).toMatchObject({
      status: 254,
      stderr: expect.stringMatching(message),
    });
  }),
);

it('does not start a command that cannot get a network of its own', () =>
  withDirectory(async (folder) => {
    // Without a PATH, `unshare` is not found.
    vi.stubEnv('PATH', folder);
    onTestFinished(() => void vi.unstubAllEnvs());
    const request = { folder, name: 'db', environment: {} } as PrepareRequest;
    const content = { database: 'shop', user: 'app', sql: '' };
    await expect(dumpMigrated({ command: ': > started' }, request, content, null)).rejects.toMatchObject({
      remedy: expect.stringContaining('allowHostNetwork'),
    });
    expect(existsSync(join(folder, 'started'))).toBe(false);
  }));
