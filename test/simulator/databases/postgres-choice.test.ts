import { describe, expect, it } from 'vitest';
import { prepareSystem } from '../../../src/controller/spec/user-module.ts';
import { type PostgresOptions, postgres } from '../../../src/simulator/databases/postgres.ts';
import type { HookedDependency } from '../../../src/system/dependencies.ts';
import { needsPostgres } from '../../support/needs.ts';
import { specOf } from '../../support/spec.ts';

async function serverOf(options: PostgresOptions, nemesis: string, backend: 'sim' | 'docker' = 'sim') {
  const clients = { 'unique-ids': () => ({ generate: async () => 1 }) };
  const definition = { name: 'ids', program: import.meta.filename, port: 80, clients };
  const system = await prepareSystem({ ...definition, dependencies: { db: postgres(options) } }, 'ids', null);
  return specOf({ backend, system, nemeses: [nemesis] }, 1).system.servers?.['db'];
}

const lossy = { settings: { synchronous_commit: 'off' } };

describe.skipIf(!needsPostgres())('the kind of server', () => {
  it.each([
    [{}, 'kill:nodes=db', 'installed'],
    [{}, 'disk:nodes=n1', 'installed'],
    [{}, 'power', 'installed'],
    [{}, 'power:nodes=n1+db', 'installed'],
    [{ server: 'installed' }, 'power:nodes=db', 'installed'],
  ] as const)('for %j with %s is %s', async (options, nemesis, kind) => {
    expect(await serverOf(options, nemesis)).toBe(kind);
  });

  it.each([
    [{}, 'disk:nodes=db'],
    [{}, 'power:nodes=db:call=3'],
    [lossy, 'kill:nodes=db'],
    [lossy, 'power:nodes=db'],
  ])('refuses %j with %s', async (options, nemesis) => {
    const choice = serverOf(options, nemesis);
    await expect(choice).rejects.toMatchObject({
      code: 'not-simulated',
      remedy: expect.stringContaining('--backend docker'),
    });
  });

  it('is not chosen for Docker', async () => {
    expect(await serverOf({ server: 'installed' }, 'disk:nodes=db', 'docker')).toBeUndefined();
  });

  it('is the recorded one in a replay, if none is pinned', () => {
    expect((postgres() as HookedDependency).chooseServer?.({ name: 'db', faults: [], recorded: 'installed' })).toBe(
      'installed',
    );
  });

  it.each([
    [{}, 'unknown'],
    [{ server: 'installed' }, 'container'],
  ] as const)('is not replaced in a replay: %j, recorded as %s', (options, recorded) => {
    const choose = () => (postgres(options) as HookedDependency).chooseServer?.({ name: 'db', faults: [], recorded });
    expect(choose).toThrow(expect.objectContaining({ code: 'no-replay' }));
  });

  it('must be a container, if there is an image', () => {
    expect(() => postgres({ server: 'installed', image: 'postgres:17' })).toThrow('has no image');
  });

  it('must be a known one', () => {
    expect(() => postgres({ server: true as never })).toThrow(/server of postgres/);
  });
});
