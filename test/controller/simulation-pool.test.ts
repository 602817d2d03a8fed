import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../src/controller/simulation.ts';
import { type SimulationPool, withPool } from '../../src/controller/simulation-pool.ts';
import type { SwarmRun } from '../../src/controller/swarm/worker.ts';
import { run, withDirectory } from '../cli/command-line.ts';
import { isLong } from '../support/long.ts';
import { requestOf, specOf } from '../support/spec.ts';

const code = requestOf({ backend: 'sim' });
const limits = { timeLimitMs: 1000 };
const bundle = /dist\/bundle\//;

function entryPointAfter(pool: SimulationPool, action: string): Promise<string> {
  return pool.run(new URL('./pool-worker.mjs', import.meta.url), { action }, limits);
}

describe("a pool's bundle", () => {
  it.each(isLong ? ['register', 'append'] : ['append'])('simulates and checks %s as the modules do', (workload) =>
    withPool(code, async (pool) => {
      const options = specOf({ backend: 'sim', workload, nodeCount: 3, nemeses: [], timeLimitMs: 1000, rate: 10 }, 1);
      const worker = new URL('../../dist/controller/swarm/worker.js', import.meta.url);
      const { historySha256, results, reachedStates } = await simulateRun(options);
      const expected = { historySha256, reachedStates, summary: results.summary };
      expect(await pool.run<SwarmRun>(worker, { options }, limits)).toMatchObject(expected);
      expect(await entryPointAfter(pool, 'nothing')).toMatch(bundle);
    }),
  );

  it.runIf(isLong).each(['import', 'format'])('is abandoned after a task that could notice it: %s', (action) =>
    withPool(code, async (pool) => {
      expect(await entryPointAfter(pool, action)).toMatch(/dist\/base\/subprocess\//);
    }),
  );

  it.runIf(isLong)('stores a run that replays exactly, although its program prints a stack', () =>
    withDirectory(async (folder) => {
      writeFileSync(
        join(folder, 'server.js'),
        `let count = 0;
        require('node:http').createServer((_, response) => response.end()).listen(3000).on('request', () => {
          if (++count === 5) setTimeout(() => { console.log(JSON.stringify(new Error('last words').stack)); process.exit(1); });
        });`,
      );
      writeFileSync(
        join(folder, 'system.ts'),
        `import { defineSystem } from 'raft-chaos';
        export default defineSystem({
          name: 'stacks', program: './server.js', port: 3000, nodes: 1,
          clients: { register: (node) => ({ read: async () => (await node.get('/'), null), write: () => node.get('/'), cas: async () => (await node.get('/'), false) }) },
        });`,
      );
      const system = ['--system', join(folder, 'system.ts'), '--runs-dir', folder];
      const swarm = ['--backend', 'sim', '--seeds', '2', '--shrink', '0', '--time-limit', '2', '--rate', '10'];
      const { stdout } = await run(['run', ...system, ...swarm, '--nemesis', 'none', '--seed', '1', '--json']);
      const [stored] = (JSON.parse(stdout) as { runs: { folder: string; historySha256: string }[] }).runs;
      expect(JSON.stringify(stored)).toContain('last words');
      const replay = await run(['replay', stored?.folder ?? '', ...system, '--json']);
      expect(replay.stdout).toContain('last words');
      expect(new Set(replay.stdout.match(/\b[0-9a-f]{64}\b/g))).toEqual(new Set([stored?.historySha256]));
    }),
  );
});
