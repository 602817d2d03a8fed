import { expect, it } from 'vitest';
import { readMigrations } from '../../../src/simulator/databases/postgres/migration-folder.ts';
import { postgres } from '../../../src/simulator/databases/postgres.ts';
import { defineSystem } from '../../../src/system/define-system.ts';
import { skippedPreparations } from '../../../src/system/definition.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { type Files, write } from './migrations.fixtures.ts';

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
