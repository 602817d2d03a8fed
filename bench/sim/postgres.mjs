/**
 * Benchmarks the simulation of three services with the default PostgreSQL server: the fixed order service, for 10 simulated seconds per run.
 *
 *   npm run build && npm install --prefix examples/orders --ignore-scripts
 *   node bench/sim/postgres.mjs first [REQUESTS_PER_SECOND]                    the first `runChaos` of a process in vitest; the goal is 3 s
 *   node bench/sim/postgres.mjs swarm [REQUESTS_PER_SECOND] [RUNS] [NEMESIS]   a swarm on all cores; the goal is 300 runs a minute on two
 *
 * Both print CPU time as well as wall-clock time, because it is more reliable on a busy machine. The default is 10 requests a second, with random faults.
 * The trial from which the goal comes had 120 queries a run and no faults, as `swarm 6 500 none` has, but neither HTTP nor Express.
 * Runs with random faults stay below that goal, because each kill loads Express or recovers PostgreSQL again.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');
const system = join(root, 'examples/orders.ts');
const [part = 'first', rate = '10', runs = '200', nemesis] = process.argv.slice(2);
const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-bench-'));

function first() {
  const options = { system, option: { keys: 'unique' }, backend: 'sim', timeLimit: 10, rate, seed: 1, runsDir: folder };
  const test = `it('places each order once', async () => {
    const [startMs, before] = [performance.now(), process.cpuUsage()];
    const { runChaos } = await import(${JSON.stringify(join(root, 'dist/index.js'))});
    (await runChaos(${JSON.stringify(options)})).assertValid();
    const { user, system } = process.cpuUsage(before);
    console.log('first run:', Math.round(performance.now() - startMs), 'ms,', Math.round((user + system) / 1000), 'ms of CPU time');
  }, 600_000);`;
  writeFileSync(join(folder, 'first.test.mjs'), test);
  // Vitest does not compile an installed package either.
  const config = 'export default { test: { globals: true, server: { deps: { external: [/\\/dist\\//] } } } };';
  writeFileSync(join(folder, 'vitest.config.mjs'), config);
  const vitest = join(root, 'node_modules/vitest/vitest.mjs');
  return spawnSync(process.execPath, [vitest, 'run', '--root', folder], { stdio: 'inherit' }).status;
}

async function swarm() {
  const { runCommandLine } = await import('../../dist/cli/program.js');
  const status = await runCommandLine([
    ...['run', '--system', system, '--option', 'keys=unique', '--backend', 'sim', '--runs-dir', folder],
    ...['--time-limit', '10', '--rate', rate, '--seed', '1', '--seeds', runs],
    ...(nemesis === undefined ? [] : ['--nemesis', nemesis]),
  ]);
  // After an invalid or failed run, the swarm ends early, so the figures would be wrong.
  if (status === 1 || status > 2) return status;
  const { user, system: kernel } = process.cpuUsage();
  const runS = (user + kernel) / 1e6 / runs;
  const perMinute = Math.round((60_000 * runs) / performance.now());
  process.stdout.write(`${perMinute} runs per minute, ${runS.toFixed(2)} s of CPU time per run, start-up included\n`);
  return status;
}

try {
  process.exitCode = part === 'swarm' ? await swarm() : first();
} finally {
  rmSync(folder, { recursive: true });
}
