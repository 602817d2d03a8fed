// @module-tag slow

import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { connectEngine } from '../../../src/cluster/docker/engine.ts';
import { podImages } from '../../../src/cluster/docker/images/images.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { prepareSystem } from '../../../src/controller/spec/user-module.ts';
import { type PostgresOptions, postgres } from '../../../src/simulator/databases/postgres.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { needsDocker, needsPostgres } from '../../support/needs.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { expectEffective } from '../../support/premises.ts';
import { specOf } from '../../support/spec.ts';

const overlaps = join(import.meta.dirname, 'programs/overlaps.mjs');

const counts = (options: PostgresOptions): SystemDefinition => ({
  name: 'counts',
  program: join(import.meta.dirname, '../../../examples/services/counts/server.js'),
  port: 8080,
  nodes: 2,
  dependencies: { db: postgres({ sql: 'CREATE TABLE counts (name text PRIMARY KEY, value int)', ...options }) },
  environment: () => ({ DATABASE_URL: 'postgres://postgres@db/postgres', READ: 'for-update' }),
  clients: {
    counter: (node) => ({
      add: (name, amount) => node.post(`/counts/${name}`, { amount }),
      read: (name) => node.get<number>(`/counts/${name}`),
    }),
  },
});

describe.runIf(needsPostgres() && (await needsDocker()))('a server in a container', () => {
  const images = { postgres: '', base: '' };

  // A registry may be out of reach, so the image is the one that Docker runs build from Debian's
  // packages.
  beforeAll(async () => {
    const { docker } = await connectEngine();
    const system = { name: 'counts-db', port: 5432, image: { packages: ['postgresql'] }, clients: {} };
    const { node, base } = await podImages(docker, { system, environment: process.env, log: () => undefined });
    images.postgres = present(node, 'the image was built').reference;
    images.base = base.reference;
  }, 900_000);

  it('has the locks, timeouts and times of an installed one', async () => {
    const lines = await runWithPostgres(overlaps, { server: 'container', image: images.postgres });
    expect(lines).toEqual(await runWithPostgres(overlaps, { server: 'installed' }));
  });

  it('gives the same history as an installed one, also through kills', async () => {
    const run = async (options: PostgresOptions) => {
      const system = await prepareSystem(counts(options), 'counts', null);
      const load = { timeLimitMs: 3000, rate: 60, latencyUs: { link: [5000, 10_000] } } as const;
      const spec = specOf({ backend: 'sim', system, nemeses: ['kill:nodes=db:every=1:for=0.1'], ...load }, 1);
      return simulateRun(spec, { system: system.definition });
    };
    const container = await run({ image: images.postgres });
    const installed = await run({});
    expectEffective(container.results, 'kill');
    expect(container.results).toMatchObject({ valid: true, servers: ['db: container'] });
    expect(installed.results.servers).toEqual(['db: installed']);
    expect(container.historySha256).toBe(installed.historySha256);
  });

  it('refuses an image without PostgreSQL, and one that cannot be pulled', async () => {
    const run = (image: string) => runWithPostgres(overlaps, { server: 'container', image });
    await expect(run(images.base)).rejects.toThrow('needs PostgreSQL 14 or newer, but has none');
    await expect(run('127.0.0.1:1/postgres:17')).rejects.toThrow('cannot pull the image');
  });
});
