import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { run, withDirectory } from '../cli/command-line.ts';
import { needsPostgres } from '../support/needs.ts';
import { withProgramFiles } from '../support/sim-programs.ts';
import { gossip, root, simulated } from './simulated-systems.fixtures.ts';

const lastWriterWins = join(root, 'test/support/last-writer-wins.ts');

it.runIf(needsPostgres())('simulates a module that imports the harness by its path', async () => {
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
      // The search ends by itself. A budget that a busy machine could use up would make the result
      // depend on the load.
      '--shrink',
      '10m',
      ...args,
    ]);
    const { notValid, shrunk } = JSON.parse(swarm.stdout);
    expect(swarm.status, swarm.stderr).toBe(1);
    expect(notValid[0].valid).toBe(false);
    expect(shrunk.to.faults).toBeLessThanOrEqual(1);
    expect(shrunk.to.operations).toBeLessThanOrEqual(10);
    const replayed = await run(['replay', shrunk.run.folder, ...args]);
    expect(JSON.parse(replayed.stdout)).toMatchObject({ status: 1, identical: 1 });
    // A run folder may be untrusted, so it does not determine which module is loaded.
    const refused = await run(['replay', shrunk.run.folder]);
    expect(refused).toMatchObject({ status: 254, stderr: expect.stringContaining('pass it with --system') });
  });
});
