// @module-tag slow

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createSimulation, simulateRun } from '../../src/controller/simulation.ts';
import { type LoadedSystem, loadSystem } from '../../src/controller/spec/user-module.ts';
import { simulatedSystem } from '../../src/simulator/nodejs/simulated-system.ts';
import { clientProgram } from '../../src/system/client-program.ts';
import type { RegisterClient } from '../../src/system/typed-clients.ts';
import { run, withDirectory } from '../cli/command-line.ts';
import { parseSummary, sizeOfStored } from '../runner/many/records.ts';
import { needsPostgres } from '../support/needs.ts';
import { withProgramFiles } from '../support/sim-programs.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

const root = join(import.meta.dirname, '../..');
const gossip = join(root, 'test/support/gossip.ts');

function simulated(system: LoadedSystem, seed: number, overrides: Partial<TestRequest> = {}) {
  const options = specOf({ backend: 'sim', system, nodeCount: 3, timeLimitMs: 5000, ...overrides }, seed);
  return simulateRun(options, { system: system.definition });
}

const example = join(root, 'examples/library/register/system.ts');

it('a register on the Raft library is linearizable, but not without the read barrier', async () => {
  const correct = await simulated(await loadSystem(example), 1);
  expect(correct.results.valid, correct.results.summary).toBe(true);
  await withDirectory(async (directory) => {
    const text = readFileSync(example, 'utf8');
    const withoutBarrier = text.replace('await raft.read(() => ', '(');
    expect(withoutBarrier).not.toBe(text);
    writeFileSync(join(directory, 'register.ts'), withoutBarrier);
    const system = await loadSystem(join(directory, 'register.ts'));
    const broken = await simulated(system, 1);
    expect(broken.results.anomalies.map(({ kind }) => kind)).toContain('stale-read');
    expect((await simulated(system, 1)).historySha256).toBe(broken.historySha256);
  });
});

/**
 * A node that counts, and uses Node's own clock, timers and random numbers. `THEN` stands for what
 * it does after each step.
 */
const ids = `
  let last = 0;
  export default {
    name: 'ids', port: 80, nodes: 1,
    simulate: ({ server, clock }) => clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 80 }, async (_, respond) => {
      await new Promise((resolve) => setTimeout(resolve, 5 * Math.random() + (new Date().getTime() % 5)));
      respond({ status: 200, body: ++last });
      THEN
    }, ready)),
    clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
  };`;

it('a simulated function has its own clock, random numbers and exit', async () => {
  await withDirectory(async (directory) => {
    const runWith = async (then: string) => {
      const file = join(directory, `ids-${then.length}.js`);
      writeFileSync(file, ids.replace('THEN', then));
      const system = await loadSystem(file);
      return simulated(system, 1, { nodeCount: 1, timeLimitMs: 2000, nemeses: [] });
    };
    const correct = await runWith('');
    expect(correct.results.valid, correct.results.summary).toBe(true);
    expect((await runWith('')).historySha256).toBe(correct.historySha256);
    const crashed = await runWith("if (last > 50) void Promise.reject(new Error('too much'));");
    const crash = crashed.results.anomalies.find(({ kind }) => kind === 'node-crash');
    expect(crash?.sentence).toContain('too much');
  });
});

it.each([
  ['a program', "program: './server.cjs'"],
  [
    'a simulated function',
    `simulate: ({ server, clock }) => clock.promise((ready) =>
      server.serve({ host: '0.0.0.0', port: 80 }, (_, respond) => respond({ status: 200, body: 1 }), ready))`,
  ],
])('the clients of %s keep their virtual clock after a response', async (_, node) => {
  const files = {
    'server.cjs': "require('http').createServer((_, response) => response.end('1')).listen(80);",
    'system.mjs': `
      let last = 0;
      const timeAfter = (node, path) => node.get(path).then(() => Date.now());
      export default {
        name: 'ids', port: 80, nodes: 1, ${node},
        clients: { 'unique-ids': (node) => ({ generate: async () => [++last, await timeAfter(node, '/'), await timeAfter(node, '/status')].join() }) },
      };`,
  };
  await withProgramFiles(files, async (folder) => {
    const system = await loadSystem(join(folder, 'system.mjs'));
    const simulate = () => simulated(system, 1, { nodeCount: 1, timeLimitMs: 1000, nemeses: [] });
    const first = await simulate();
    expect(first.results.valid, first.results.summary).toBe(true);
    expect((await simulate()).historySha256).toBe(first.historySha256);
  });
});

it('refuses a client program, which could not reach the simulated nodes', async () => {
  const system = await loadSystem(gossip);
  const clients = { register: clientProgram<RegisterClient>(() => ['python3', 'client.py']) };
  const withProgram = { ...system, definition: { ...system.definition, clients } };
  await expect(async () => simulated(withProgram, 1, {})).rejects.toThrow('its client is a clientProgram');
});

it('detects that a restarted Node.js service has recovered', async () => {
  const overrides = { nemeses: ['restart:every=0.5'], timeLimitMs: 1500, rate: 5 };
  const history = JSON.stringify((await simulated(await loadSystem(gossip), 1, overrides)).operations);
  expect(history).toContain('connection accepted, ready');
  expect(history).not.toContain('not ready within');
});

it('reproducibly finds stale reads in an unmodified Node.js service', async () => {
  const system = await loadSystem(gossip);
  const overrides: Partial<TestRequest> = { nemeses: ['partition:every=2:for=1.5'] };
  const found = await simulated(system, 1, overrides);
  expect(found.results.anomalies.map(({ kind }) => kind)).toContain('stale-read');
  expect((await simulated(system, 1, overrides)).historySha256).toBe(found.historySha256);
  expect((await simulated(system, 2, overrides)).historySha256).not.toBe(found.historySha256);
  // A swarm repeats the options of runs that have executed rare code.
  expect(found.reachedStates).toContain('gossip-server.ts:22');
});

it.each([
  [
    'createServer(() => require("child_process").exec("true")).listen(3000)',
    'not-simulated',
    'the child process `true` is not simulated',
  ],
  [
    'createServer(() => undefined).listen(4000)',
    'node-not-up',
    'did not start: after 60 s the program does not listen on port 3000, but on 4000',
  ],
  ['createServer(); throw new Error("no database")', 'node-not-up', 'no database'],
])('does not report a simulator limitation as an anomaly: %s', async (code, error, reason) => {
  await withProgramFiles({ 'server.cjs': `const { createServer } = require("http"); ${code}` }, async (folder) => {
    const { definition } = await loadSystem(gossip);
    const system = simulatedSystem({ ...definition, program: join(folder, 'server.cjs') }, null);
    await expect(simulated({ module: 'test', definition: system }, 1)).rejects.toMatchObject({
      code: error,
      message: expect.stringContaining(reason),
    });
  });
});

it.each([
  ['has no handler', '', 'exited with 0', 0],
  [
    'ends with another status',
    'process.on("SIGTERM", () => setTimeout(() => process.exit(3), 50))',
    'exited with 3',
    50,
  ],
  ['ignores the signal', 'process.on("SIGTERM", () => undefined)', 'killed', 30_000],
])('SIGTERM terminates a program that %s, which does not count as a crash', async (_, code, detail, afterMs) => {
  const server = `require("http").createServer(() => undefined).listen(3000); ${code}`;
  await withProgramFiles({ 'server.cjs': server }, async (folder) => {
    const { definition } = await loadSystem(gossip);
    const system = simulatedSystem({ ...definition, program: join(folder, 'server.cjs') }, null);
    const options = specOf({ backend: 'sim', system: { module: 'test', definition: system }, nodeCount: 3 }, 1);
    const cluster = createSimulation(options, { system, traced: false });
    const crashes: unknown[] = [];
    cluster.onCrash((crash) => crashes.push(crash));
    const terminated = async () => {
      await cluster.start();
      const beginNs = cluster.clock.nowNs();
      await cluster.terminate('n1');
      const durationMs = (cluster.clock.nowNs() - beginNs) / 1e6;
      return { tookMs: durationMs, ...(await cluster.observe('n1')) };
    };
    const seen = await cluster.drive(terminated());
    expect(seen).toMatchObject({ state: 'dead', detail });
    expect(Math.round(seen.tookMs)).toBe(afterMs);
    expect(crashes).toEqual([]);
  });
});

/** A node that gives every client the same id, and whose observer knows why. */
const observed = `
  export default {
    name: 'ids', port: 80, nodes: 1,
    simulate: ({ server, clock, trace }) => clock.promise((ready) => server.serve({ host: '0.0.0.0', port: 80 }, (_, respond) => {
      trace?.append(JSON.stringify({ time: trace.nowNs(), forgot: 'the last id' }) + '\\n');
      respond({ status: 200, body: 1 });
    }, ready)),
    observer: { traces: {
      parse: (line) => JSON.parse(line),
      explain: (focus, [node], isExact, emit) => ({
        addEvent: (timeNs, { forgot }) => emit({ timeNs, kind: 'event', nodes: [node], text: node + ' has forgotten ' + forgot, priority: 1 }),
        describeConflict: () => '',
        finish: () => {},
      }),
    } },
    clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
  };`;

it('reports the findings of a system observer', async () => {
  await withDirectory(async (directory) => {
    const file = join(directory, 'ids.js');
    writeFileSync(file, observed);
    const args = ['--backend', 'sim', '--seed', '1', '--time-limit', '2', '--nemesis', 'none'];
    const result = await run(['run', '--system', file, ...args, '--runs-dir', directory]);
    expect(result.status, result.stderr).toBe(1);
    expect(readFileSync(join(directory, 'latest/report.html'), 'utf8')).toContain('n1 has forgotten the last id');
  });
});

const lastWriterWins = join(root, 'test/support/last-writer-wins.ts');

it.runIf(needsPostgres())('simulates a module that imports the harness by its path', async () => {
  const module = `import { defineSystem, postgres } from ${JSON.stringify(join(root, 'dist/bundle/index.js'))};
    export default defineSystem({
      name: 'ids', program: './server.cjs', port: 80, nodes: 1, dependencies: { db: postgres() },
      clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
    });`;
  const server = "let last = 0; require('node:http').createServer((_, out) => out.end(String(++last))).listen(80);";
  await withProgramFiles({ 'system.mjs': module, 'server.cjs': server }, async (folder) => {
    const system = await loadSystem(join(folder, 'system.mjs'));
    const { results } = await simulated(system, 1, { nodeCount: 1, nemeses: [] });
    expect(results.valid, results.summary).toBe(true);
  });
});

it('reports the messages between services that preceded an anomaly', async () => {
  await withDirectory(async (directory) => {
    const args = ['--backend', 'sim', '--seed', '1', '--time-limit', '5', '--nemesis', 'partition:every=2:for=1.5'];
    const result = await run(['run', '--system', gossip, ...args, '--runs-dir', directory]);
    expect(result.status, result.stderr).toBe(1);
    const report = readFileSync(join(directory, 'latest/report.html'), 'utf8');
    expect(report).toMatch(/n\d sends n\d POST \/k\d+\?copy \d+/);
  });
});

it('a swarm finds the bug in a naive store and shrinks it, and its run is replayed exactly', async () => {
  await withDirectory(async (directory) => {
    const args = ['--system', lastWriterWins, '--runs-dir', join(directory, 'runs'), '--json'];
    const swarm = await run([
      'run',
      '--workload',
      'register',
      '--seeds',
      '20',
      '--seed',
      '1',
      // The search terminates. A budget that a busy machine could use up would make the result
      // depend on the load.
      '--shrink',
      '10m',
      ...args,
    ]);
    const { failures, shrunk } = parseSummary(swarm.stdout);
    expect(swarm.status, swarm.stderr).toBe(1);
    expect(failures[0]?.example?.valid).toBe(false);
    const size = sizeOfStored(shrunk);
    expect(size.faults).toBeLessThanOrEqual(1);
    expect(size.operations).toBeLessThanOrEqual(10);
    const replayed = await run(['replay', shrunk, ...args]);
    expect(JSON.parse(replayed.stdout)).toMatchObject({ status: 1, identical: 1 });
    // A run folder may be untrusted, so it does not determine which module is loaded.
    const refused = await run(['replay', shrunk]);
    expect(refused).toMatchObject({ status: 254, stderr: expect.stringContaining('pass it with --system') });
  });
});
