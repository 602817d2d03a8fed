import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createSimulation, simulateRun } from '../../src/controller/simulation.ts';
import type { LoadedSystem } from '../../src/controller/spec/user-module.ts';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { simulatedSystem } from '../../src/simulator/nodejs/simulated-system.ts';
import { run, withDirectory } from '../cli/command-line.ts';
import { isLong } from '../support/long.ts';
import { withProgramFiles } from '../support/sim-programs.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

const root = join(import.meta.dirname, '../..');
const example = join(root, 'examples/register.ts');
const gossip = join(root, 'test/support/gossip.ts');
const lastWriterWins = join(root, 'test/support/last-writer-wins.ts');

function simulated(system: LoadedSystem, seed: number, given: Partial<TestRequest> = {}) {
  const options = specOf({ backend: 'sim', system, nodeCount: 3, timeLimitMs: 5000, ...given }, seed);
  return simulateRun(options, { system: system.definition });
}

it('a register on the Raft library keeps its promise, and breaks it without the barrier before reads', async () => {
  const sound = await simulated(await loadSystem(example), 1);
  expect(sound.results.valid, sound.results.summary).toBe(true);
  await withDirectory(async (directory) => {
    const text = readFileSync(example, 'utf8');
    const hasty = text.replace('await raft.read();', '');
    expect(hasty).not.toBe(text);
    writeFileSync(join(directory, 'register.ts'), hasty);
    const system = await loadSystem(join(directory, 'register.ts'));
    const broken = await simulated(system, 1);
    expect(broken.results.anomalies.map(({ kind }) => kind)).toContain('stale-read');
    expect((await simulated(system, 1)).historySha256).toBe(broken.historySha256);
  });
});

it.runIf(isLong)('simulates a module that imports the harness by its path', async () => {
  const module = `import { defineSystem, postgres } from ${JSON.stringify(join(root, 'dist/index.js'))};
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

/** A node that counts, and uses Node's own clock, timers and random numbers. `THEN` stands for what it does after each step. */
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

it('a simulated function has the time, the random numbers and the end of a program of its own', async () => {
  await withDirectory(async (directory) => {
    const made = async (then: string) => {
      const file = join(directory, `ids-${then.length}.js`);
      writeFileSync(file, ids.replace('THEN', then));
      const system = await loadSystem(file);
      return simulated(system, 1, { nodeCount: 1, timeLimitMs: 2000, nemeses: [] });
    };
    const sound = await made('');
    expect(sound.results.valid, sound.results.summary).toBe(true);
    expect((await made('')).historySha256).toBe(sound.historySha256);
    const crashed = await made("if (last > 50) void Promise.reject(new Error('too much'));");
    const crash = crashed.results.anomalies.find(({ kind }) => kind === 'node-crash');
    expect(crash?.sentence).toContain('too much');
  });
});

it('sees that a restarted Node.js service serves again', async () => {
  const given = { nemeses: ['restart:every=0.5'], timeLimitMs: 1500, rate: 5 };
  const history = JSON.stringify((await simulated(await loadSystem(gossip), 1, given)).operations);
  expect(history).toContain('a connection is accepted, serves again');
  expect(history).not.toContain('does not serve');
});

it('finds stale reads in an unmodified Node.js service, in the same way again', async () => {
  const system = await loadSystem(gossip);
  const given: Partial<TestRequest> = { nemeses: ['partition:every=2:for=1.5'] };
  const found = await simulated(system, 1, given);
  expect(found.results.anomalies.map(({ kind }) => kind)).toContain('stale-read');
  expect((await simulated(system, 1, given)).historySha256).toBe(found.historySha256);
  expect((await simulated(system, 2, given)).historySha256).not.toBe(found.historySha256);
  // A swarm repeats the options of runs that have executed rare code.
  expect(found.reachedStates).toContain('gossip-server.ts:22');
});

it.each([
  [
    'createServer(() => require("child_process").exec("true")).listen(3000)',
    'not-simulated',
    'child_process.exec is not simulated',
  ],
  ['createServer(() => undefined).listen(4000)', 'node-not-up', 'does not listen on port 3000, but on 4000'],
  ['createServer(); throw new Error("no database")', 'node-not-up', 'no database'],
])('blames no system for what prevents its simulation: %s', async (code, error, reason) => {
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
  ['ignores the signal', 'process.on("SIGTERM", () => undefined)', 'killed', 10_000],
])('SIGTERM ends a program that %s, and that is no crash', async (_, code, detail, afterMs) => {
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
      const tookMs = (cluster.clock.nowNs() - beginNs) / 1e6;
      return { tookMs, ...(await cluster.observe('n1')) };
    };
    const seen = await cluster.drive(terminated());
    expect(seen).toMatchObject({ state: 'dead', detail });
    expect(Math.round(seen.tookMs)).toBe(afterMs);
    expect(crashes).toEqual([]);
  });
});

it('tells the messages between services that came before an anomaly', async () => {
  await withDirectory(async (directory) => {
    const words = ['--backend', 'sim', '--seed', '1', '--time-limit', '5', '--nemesis', 'partition:every=2:for=1.5'];
    const made = await run(['run', '--system', gossip, ...words, '--runs-dir', directory]);
    expect(made.status, made.stderr).toBe(1);
    const report = readFileSync(join(directory, 'latest/report.html'), 'utf8');
    expect(report).toMatch(/n\d sends n\d POST \/k\d+\?copy \d+/);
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
      explain: (focus, [node], isExact, tell) => ({
        take: (timeNs, { forgot }) => tell({ timeNs, kind: 'event', nodes: [node], words: node + ' has forgotten ' + forgot, weight: 1 }),
        objectionTo: () => '',
        finish: () => {},
      }),
    } },
    clients: { 'unique-ids': (node) => ({ generate: () => node.get('/') }) },
  };`;

it('reports what the observer of a system knows', async () => {
  await withDirectory(async (directory) => {
    const file = join(directory, 'ids.js');
    writeFileSync(file, observed);
    const words = ['--backend', 'sim', '--seed', '1', '--time-limit', '2', '--nemesis', 'none'];
    const made = await run(['run', '--system', file, ...words, '--runs-dir', directory]);
    expect(made.status, made.stderr).toBe(1);
    expect(readFileSync(join(directory, 'latest/report.html'), 'utf8')).toContain('n1 has forgotten the last id');
  });
});

it.runIf(isLong)(
  'a swarm finds the mistake of a naive store and shrinks it, and its run is replayed exactly',
  async () => {
    await withDirectory(async (directory) => {
      const words = ['--system', lastWriterWins, '--runs-dir', join(directory, 'runs'), '--json'];
      const swarm = await run(['run', '--workload', 'register', '--seeds', '20', '--shrink', '2m', ...words]);
      const { notValid, shrunk } = JSON.parse(swarm.stdout);
      expect(swarm.status, swarm.stderr).toBe(1);
      expect(notValid[0].valid).toBe(false);
      expect(shrunk.to.faults).toBeLessThanOrEqual(1);
      expect(shrunk.to.operations).toBeLessThanOrEqual(4);
      const replayed = await run(['replay', shrunk.run.folder, ...words]);
      expect(JSON.parse(replayed.stdout)).toMatchObject({ status: 1, same: 1 });
      // A folder may come from a stranger, so it does not say which module is loaded.
      const refused = await run(['replay', shrunk.run.folder]);
      expect(refused).toMatchObject({ status: 254, stderr: expect.stringContaining('Name its module with --system') });
    });
  },
);
