import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { ChaosError } from '../../src/base/errors.ts';
import { targetNodes } from '../../src/cluster/cluster.ts';
import { createCluster } from '../../src/controller/backend.ts';
import { requireInjectable } from '../../src/controller/phases/start.ts';
import { createSimulation, simulateRun } from '../../src/controller/simulation.ts';
import { type LoadedSystem, loadSystem, prepareSystem } from '../../src/controller/spec/user-module.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import type { Dependency } from '../../src/system/definition.ts';
import { withDirectory } from '../cli/command-line.ts';
import { nemesesIn, specOf, type TestRequest } from '../support/spec.ts';

const shop = join(import.meta.dirname, '../support/shop.ts');

function simulated(system: LoadedSystem, seed: number, overrides: Partial<TestRequest> = {}) {
  const options = specOf({ backend: 'sim', system, timeLimitMs: 2000, rate: 20, ...overrides }, seed);
  return simulateRun(options, { system: system.definition });
}

it('reproducibly finds duplicate orders when responses from a dependency are dropped', {
  tags: 'integration',
}, async () => {
  const system = await loadSystem(shop);
  const overrides: Partial<TestRequest> = {
    nemeses: ['network:fault=drop-responses:nodes=ledger:at=0.2:for=1.5:percent=50'],
  };
  const found = await simulated(system, 1, overrides);
  expect(found.results.anomalies.map(({ kind }) => kind)).toContain('duplicated');
  expect((await simulated(system, 1, overrides)).historySha256).toBe(found.historySha256);
});

async function withWorker(worker: Dependency) {
  const program = join(import.meta.dirname, '../settings/app/probe.js');
  const definition = defineSystem({
    name: 'probe',
    program,
    port: 3000,
    nodes: 1,
    dependencies: { worker: { program, ...worker } },
    clients: { 'unique-ids': (node) => ({ generate: () => node.get('/id') }) },
  });
  return (await simulated(await prepareSystem(definition, 'probe', null), 1, { nemeses: [] })).results;
}

it('reports the crash of a worker', { tags: 'integration' }, async () => {
  const { anomalies } = await withWorker({ environment: () => ({ ROLE: 'worker', CRASH: 'later' }) });
  expect(anomalies[0]?.kind).toBe('node-crash');
});

it('retries a failed cron job, and reports one that keeps failing', { tags: 'integration' }, async () => {
  const failing = (isFailing: (start: number) => boolean) => {
    let start = 0;
    return withWorker({
      intervalMs: 500,
      environment: () => ({ ROLE: 'job', CRASH: isFailing(++start) ? 'at-start' : '' }),
    });
  };
  expect((await failing((start) => start === 2)).valid).toBe(true);
  expect((await failing((start) => start >= 2)).valid).toBe(false);
});

it.each([
  ['worker', true],
  ['job', false],
])('reports a cron job that never ends: %s', { tags: 'integration' }, async (ROLE, hangs) => {
  const { anomalies } = await withWorker({ intervalMs: 500, environment: () => ({ ROLE }) });
  expect(anomalies.some(({ kind }) => kind === 'hang')).toBe(hangs);
});

it('warns that a dependency was never killed', { tags: 'integration' }, async () => {
  const { results } = await simulated(await loadSystem(shop), 1, { nemeses: ['kill:nodes=n1+n2:at=0.5:for=0.2'] });
  expect(results.warnings?.map(({ sentence }) => sentence)).toContain('ledger was never killed');
});

it('kills a dependency only if it guarantees durability, and always partitions it', {
  tags: 'integration',
}, async () => {
  const { definition, module } = await loadSystem(shop);
  const runs = { port: 1, simulate: async () => undefined };
  const dependencies = { ledger: runs, mail: { ...runs, survives: ['kill'] } };
  const system = { module, definition: { ...definition, dependencies } };
  const cluster = createSimulation(specOf({ backend: 'sim', system }, 1), {
    system: system.definition,
    traced: false,
  });
  expect(cluster.nodes).toEqual(['n1', 'n2', 'ledger', 'mail']);
  expect(targetNodes(cluster, 'kill')).toEqual(['n1', 'n2', 'mail']);
  expect(nemesesIn(specOf({ backend: 'sim', system }, 1))).toEqual([
    'network:fault=drop-responses:nodes=ledger+mail',
    'partition',
    'kill',
    'pause',
    'network:fault=delay:nodes=ledger+mail',
    'kill:nodes=mail',
  ]);
  const guaranteeing = { module, definition: { ...system.definition, failoverMs: 5000 } };
  expect(nemesesIn(specOf({ backend: 'sim', system: guaranteeing }, 1))[0]).toBe('partition');
});

/**
 * A dependency that generates numbers, and nodes that forward them. They could not start without
 * it.
 */
const numbers = `
  const served = (server, clock, port, answer) => clock.promise((ready) =>
    server.serve({ host: '0.0.0.0', port }, (_, respond) => answer((body) => respond({ status: 200, body })), ready));
  export default {
    name: 'ids', port: 80, nodes: 2,
    dependencies: { numbers: { port: 81, simulate: ({ server, clock }) => {
      let last = 0;
      return served(server, clock, 81, (respond) => respond(++last));
    } } },
    simulate: async ({ server, client, clock }) => {
      const ask = (answer) => client.call({ host: 'numbers', port: 81 }, { method: 'GET', path: '/' }, 1000, answer);
      const first = await clock.promise(ask);
      if (!first.ok) throw first.error;
      await served(server, clock, 80, (respond) => ask((outcome) => { if (outcome.ok) respond(outcome.value.body); }));
    },
    clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
  };`;

it('starts a simulated function as a dependency before the nodes, on a separate machine', {
  tags: 'integration',
}, async () => {
  await withDirectory(async (directory) => {
    const file = join(directory, 'ids.js');
    writeFileSync(file, numbers);
    const run = await simulated(await loadSystem(file), 1, { nemeses: ['partition'] });
    expect(run.results.valid, run.results.summary).toBe(true);
  });
});

it('reports missing fields in a dependency definition', async () => {
  const { definition, module } = await loadSystem(shop);
  const complete = (backend: 'sim' | 'docker') => () =>
    specOf({ backend, system: { module, definition: { ...definition, dependencies: ['db'] } } }, 1);
  expect(complete('sim')).toThrow('shop cannot be simulated: its dependency db has no `program`');
  expect(complete('docker')).toThrow('shop cannot run in Docker: its dependency db has no `image`');
  const wrong = { db: { image: 'db' }, mail: { port: 25, ports: 1 } };
  expect(() => defineSystem({ ...definition, dependencies: wrong })).toThrow(
    /unknown field dependencies.mail.ports; did you mean dependencies.mail.port\?;.* dependencies.db.port is missing/,
  );
});

it('recommends a simulation only for a system that can be simulated', { tags: 'integration' }, async () => {
  const remedyFor = async (system: LoadedSystem) => {
    const options = specOf({ backend: 'docker', system, nemeses: ['restart:addresses=new'] }, 1);
    const definitions = { system: system.definition };
    const cluster = await createCluster(options, definitions, 'run', () => {});
    try {
      return requireInjectable({ options, definitions, cluster });
    } catch (error) {
      return (error as ChaosError).remedy;
    }
  };
  const system = await loadSystem(shop);
  expect(await remedyFor(system)).toBe('Remove these nemeses. Or simulate the system: --backend sim.');
  const dependencies = { db: { image: 'postgres', port: 5432 } };
  const inDocker = { ...system, definition: { ...system.definition, dependencies } };
  expect(await remedyFor(inDocker)).toBe('Remove these nemeses.');
  expect(() => specOf({ backend: 'docker', system: inDocker, latencyUs: { link: [1, 2] } }, 1)).toThrow(
    expect.objectContaining({ remedy: 'Omit it.' }),
  );
});
