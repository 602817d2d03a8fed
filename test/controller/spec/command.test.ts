import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { shellQuote } from '../../../src/base/escape.ts';
import { parseOptions } from '../../../src/base/options.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { commandHere, commandOf, optionsOfCommand, restoreCommand } from '../../../src/controller/spec/command.ts';
import { resolveInRotation, resolveSpec, scenarioPeriodOf } from '../../../src/controller/spec/resolve.ts';
import { type RunOptions, runOptions } from '../../../src/controller/spec/run-options.ts';
import type { RunRequest } from '../../../src/controller/spec/run-request.ts';
import type { RunSpec } from '../../../src/controller/spec/run-spec.ts';
import { definitionsOf } from '../../../src/controller/spec/user-module.ts';
import { loadRequest } from '../../../src/runner/run-seed.ts';
import { run, runInProcess, withDirectory } from '../../cli/command-line.ts';

const etcd = join(import.meta.dirname, '../../../systems/etcd.ts');
const shop = join(import.meta.dirname, '../../support/shop.ts');
const stuck = join(import.meta.dirname, '../../verdicts/accuracy/systems/stuck.mjs');

async function requestOf(options: RunOptions): Promise<RunRequest> {
  const backend = options.backend === 'docker' ? 'docker' : 'sim';
  return { ...(await loadRequest(parseOptions(runOptions, options))), backend };
}

/** The spec that a command gives in a folder with these configured options. */
async function specOf(command: string, configured: RunOptions = {}): Promise<RunSpec> {
  const given = optionsOfCommand(command);
  const config = command.endsWith('--config none') ? {} : configured;
  const pairs = [given.option ?? []].flat().map((pair) => String(pair).split(/=(.*)/s));
  const option = { ...(config.option as object), ...Object.fromEntries(pairs) };
  const options = { ...config, ...given, ...(Object.keys(option).length > 0 && { option }) };
  return resolveSpec(await requestOf(options), Number(given.seed));
}

async function commandFor(options: RunOptions, seed: number): Promise<string> {
  const request = await requestOf(options);
  return commandHere(resolveSpec(request, seed), definitionsOf(request));
}

afterEach(() => vi.unstubAllEnvs());

it("has only the user's options, the backend, the scenario and the seed", async () => {
  expect(await commandFor({}, 1)).toBe('raft-chaos run --backend sim --scenario standard --seed 1');
  expect(await commandFor({ nodes: 5, scenario: 'overlap' }, 1)).toBe(
    'raft-chaos run --backend sim --scenario overlap --nodes 5 --seed 1',
  );
  expect(await commandFor({ bug: 'stale-snapshot', latency: 'sync=1ms' }, 1)).toBe(
    'raft-chaos run --backend sim --scenario timed --bug stale-snapshot --latency sync=1000us..1000us --seed 1',
  );
  expect(await commandFor({ backend: 'docker', system: etcd }, 3)).toBe(
    `raft-chaos run --system ${shellQuote(etcd)} --backend docker --scenario standard --seed 3`,
  );
});

it('runs the same test with --seeds 1 as without', { tags: 'integration' }, () =>
  withDirectory(async (runs) => {
    const args = 'run --backend sim --nodes 3 --time-limit 2 --rate 10 --seed 3 --json --runs-dir'.split(' ');
    const runWith = async (...more: string[]) => JSON.parse((await runInProcess([...args, runs, ...more])).stdout);
    const { command, historySha256 } = await runWith();
    expect([command, historySha256]).toEqual([expect.stringContaining('--scenario standard'), expect.any(String)]);
    expect(await runWith('--seeds', '1')).toMatchObject({ command, historySha256 });
  }),
);

describe('a seed of a rotation', { tags: 'integration' }, () => {
  const bases: readonly RunOptions[] = [
    {},
    { bug: 'lost-ack' },
    { nemesis: 'partition,kill', option: { heartbeat: '20ms' }, latency: { link: '1ms' } },
    { bug: 'stale-snapshot', recoveryTimeout: 40, keepGoing: true },
    { system: shop },
    { system: stuck, workload: 'unique-ids', concurrency: '2n' },
    { backend: 'docker', nodes: 3 },
    { backend: 'docker', system: etcd },
    { backend: 'docker', system: etcd, rate: 100, timeLimit: 30 },
    { backend: 'docker', system: etcd, nemesis: 'none', concurrency: 2 },
  ];
  const configs: readonly RunOptions[] = [
    {},
    { nodes: 3 },
    { rate: 100, timeLimit: 10 },
    { bug: 'early-ack' },
    { nemesis: 'partition,kill' },
    { workload: 'register', readers: '1n' },
    { option: { heartbeat: '50ms' } },
    { latency: { link: '1ms' } },
  ];

  it.each(bases)('has the same spec in a single run, and by its command in any configuration: %j', async (base) => {
    vi.stubEnv('RAFT_CHAOS_CONFIG', 'raft-chaos.config.ts');
    const request = await requestOf(base);
    const random = seededRandom(1);
    const seeds = Array.from({ length: scenarioPeriodOf(request) + 5 }, (_, seed) => seed);
    for (const seed of [...seeds, 1_444_716_767, 2 ** 32 - 1]) {
      const spec = resolveInRotation(request, seed);
      expect(resolveSpec({ ...request, scenario: spec.scenario }, seed)).toEqual(spec);

      const configured = random.pick(configs);
      const command = commandHere(spec, definitionsOf(request), configured);
      expect(await specOf(command, configured), command).toEqual(spec);
      expect(restoreCommand(spec, command)).toBe(command);
      if (Object.keys(configured).length === 0) {
        expect(command).not.toContain('--config');
      }
    }
  });
});

it('does not trust a stored command', async () => {
  const spec = resolveSpec(await requestOf({}), 1);
  for (const stored of [
    '',
    'raft-chaos run --backend sim --seed 1; id',
    'raft-chaos run --system ./evil.ts --seed 1',
  ]) {
    expect(restoreCommand(spec, stored)).toBe(commandOf(spec));
  }
});

it('ignores the configuration file of a folder only if that would change the run', { tags: 'slow' }, async () => {
  await withDirectory(async (directory) => {
    const config = "export default { nodes: 1, timeLimit: 1, nemesis: 'none', rate: 10 };";
    writeFileSync(join(directory, 'raft-chaos.config.ts'), config);
    const cli = async (args: string) => JSON.parse((await run([...args.split(' '), '--json'], {}, directory)).stdout);
    const [plain, overriding] = await Promise.all([
      cli('run --backend sim --seed 1'),
      cli('run --backend sim --seed 1 --rate 100'),
    ]);
    expect(plain.command).toBe(
      'raft-chaos run --nemesis none --backend sim --scenario standard --nodes 1 --seed 1 --time-limit 1 --rate 10',
    );
    expect(overriding.command).toMatch(/--time-limit 1 --rate 100$/);
    expect((await cli(overriding.command.replace('raft-chaos ', ''))).historySha256).toBe(overriding.historySha256);
  });
});
