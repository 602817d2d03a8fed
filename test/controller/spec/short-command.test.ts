import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { loadRequest } from '../../../src/api/run.ts';
import { shellQuote } from '../../../src/base/escape.ts';
import { parseOptions } from '../../../src/base/options.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { commandOf, optionsOfCommand, restoreCommand } from '../../../src/controller/spec/command.ts';
import { type RunRequest, resolveSpec } from '../../../src/controller/spec/resolve.ts';
import { type RunOptions, runOptions } from '../../../src/controller/spec/run-options.ts';
import type { RunSpec } from '../../../src/controller/spec/run-spec.ts';
import { shortCommandOf } from '../../../src/controller/spec/short-command.ts';
import { definitionsOf } from '../../../src/controller/spec/user-module.ts';
import { drawSpec } from '../../../src/search/swarm/draw.ts';
import { run, withDirectory } from '../../cli/command-line.ts';

const etcd = join(import.meta.dirname, '../../../systems/etcd.ts');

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
  return resolveSpec(await requestOf({ ...config, ...given, option }), Number(given.seed));
}

async function shortCommand(options: RunOptions, seed: number): Promise<string> {
  const request = await requestOf(options);
  return shortCommandOf(resolveSpec(request, seed), definitionsOf(request));
}

afterEach(() => vi.unstubAllEnvs());

it('has only what differs from the defaults', async () => {
  expect(await shortCommand({ nodes: 5, rate: 100, concurrency: '3n' }, 1)).toBe(
    'raft-chaos run --backend sim --seed 1',
  );
  expect(await shortCommand({ bug: 'stale-read', latency: 'sync=1ms' }, 1)).toBe(
    'raft-chaos run --backend sim --bug stale-read --latency sync=1000us..1000us --seed 1',
  );
  expect(await shortCommand({ backend: 'docker', system: etcd }, 3)).toBe(
    `raft-chaos run --system ${shellQuote(etcd)} --backend docker --seed 3`,
  );
});

it('keeps a default that an environment variable would replace', async () => {
  vi.stubEnv('RAFT_CHAOS_NODES', '3');
  expect(await shortCommand({ nodes: 5 }, 1)).toBe('raft-chaos run --backend sim --nodes 5 --seed 1');
});

it('resolves to the same spec, whatever the swarm, the scenario and the configuration', {
  tags: 'integration',
}, async () => {
  vi.stubEnv('RAFT_CHAOS_CONFIG', 'raft-chaos.config.ts');
  const bases: readonly RunOptions[] = [
    {},
    { bug: 'lost-ack' },
    { nemesis: 'partition,kill' },
    { bug: 'stale-snapshot', checkTimeout: 3, keepGoing: true },
    { backend: 'docker', nodes: 3 },
    { backend: 'docker', system: etcd },
    { backend: 'docker', system: etcd, rate: 100, timeLimit: 30, quietTime: 0 },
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
  const random = seededRandom(1);
  for (let seed = 0; seed < 210; seed++) {
    const request = await requestOf(bases[seed % bases.length] ?? {});
    const spec = (request.backend === 'sim' ? drawSpec : resolveSpec)({ ...request, isSeries: true }, seed);
    const configured = random.pick(configs);
    const command = shortCommandOf(spec, definitionsOf(request), configured);
    expect(await specOf(command, configured), command).toEqual(
      spec.scenario === 'standard' ? spec : { ...spec, scenario: undefined },
    );
    expect(restoreCommand(spec, command)).toBe(command);
    if (Object.keys(configured).length === 0) {
      expect(command).not.toContain('--config');
    }
  }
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
      'raft-chaos run --nemesis none --backend sim --nodes 1 --seed 1 --time-limit 1 --rate 10',
    );
    expect(overriding.command).toMatch(/--time-limit 1 --config none$/);
    expect((await cli(overriding.command.replace('raft-chaos ', ''))).historySha256).toBe(overriding.historySha256);
  });
});
