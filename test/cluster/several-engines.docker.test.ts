import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { connectEngine, connectEngines, type Engines } from '../../src/cluster/docker/engine.ts';
import { imageCopier, podImages } from '../../src/cluster/docker/images/images.ts';
import { raftSystem } from '../../src/node/raft.ts';
import { type RunningCommand, start, withDirectory } from '../cli/command-line.ts';
import { isLong } from '../support/long.ts';
import { needsDocker, needsEngines } from '../support/needs.ts';
import { type TwoMachines, twoMachines } from '../support/swarm.ts';
import { leftovers, log, until } from './docker-support.ts';

describe.runIf(isLong && (await needsDocker()) && needsEngines())('nodes on two machines', () => {
  let machines: TwoMachines;
  let engines: Engines;

  beforeAll(async () => {
    machines = await twoMachines();
    engines = await connectEngines(machines.addresses);
    // Pulled by the engine of this machine, because the others have no access to the Internet.
    const { docker } = await connectEngine();
    const options = { system: raftSystem(), environment: process.env, log };
    const { base, agent, node, upgrade } = await podImages(docker, options);
    const copy = imageCopier(docker, log);
    for (const made of [base, agent, node, upgrade]) await copy(engines[0], made?.reference);
  });
  afterAll(() => machines?.remove());

  const begin = (runs: string, ...words: string[]): RunningCommand =>
    start([
      'run',
      '--engines',
      machines.addresses.join(','),
      '--nemesis',
      'partition,kill',
      '--runs-dir',
      runs,
      '--json',
      ...words,
    ]);
  const left = async (): Promise<readonly string[]> => {
    const lists = await Promise.all(engines.map(({ docker }) => leftovers(docker)));
    return lists.flat();
  };
  const untilNothingIsLeft = () =>
    until('nothing is left', 60_000, async () => ((await left()).length === 0 ? true : null));

  it('can be partitioned, are reported separately, and stay correct', async () => {
    await withDirectory(async (runs) => {
      const { status, stdout, stderr } = await begin(runs, '--time-limit', '20').finished;
      const { valid, faults, folder } = JSON.parse(stdout) as Results & { readonly folder: string };
      expect({ status, valid }, stderr).toEqual({ status: 0, valid: true });
      expect(faults).toContainEqual(
        expect.objectContaining({ nemesis: 'partition', description: 'n1 n3 n5 | n2 n4', effective: true }),
      );
      const { cluster } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8'));
      const [first = '', second = ''] = machines.addresses;
      expect(cluster.nodesByEngine).toEqual({ [first]: ['n1', 'n3', 'n5'], [second]: ['n2', 'n4'] });
      expect(await left()).toEqual([]);
    });
  });

  it.each(['SIGINT', 'SIGKILL'] as const)('are removed from both engines after %s', async (signal) => {
    await withDirectory(async (runs) => {
      const running = begin(runs, '--time-limit', '60');
      await running.waitForStderr('running');
      expect(await left()).toHaveLength(2 * 5 + 2);
      running.kill(signal);
      await running.finished;
      await untilNothingIsLeft();
    });
  });

  it('are removed from one engine if the other does not respond', async () => {
    await withDirectory(async (runs) => {
      const running = begin(runs, '--time-limit', '60');
      try {
        await running.waitForStderr('running');
        machines.pauseSecond();
        running.kill('SIGKILL');
        await running.finished;
        // The network remains as long as the other engine has containers in it.
        await until('the first has no containers', 30_000, async () => {
          return (await engines[0].docker.listContainers({ all: true })).length === 0 ? true : null;
        });
      } finally {
        machines.resumeSecond();
      }
      await untilNothingIsLeft();
    });
  });

  it('are not blamed for a broken network between machines', async () => {
    await withDirectory(async (runs) => {
      const running = begin(runs, '--time-limit', '10', '--recovery-timeout', '10');
      try {
        await running.waitForStderr('running');
        machines.disconnect();
        await running.waitForStderr('collecting logs');
      } finally {
        machines.connect();
      }
      const { stdout } = await running.finished;
      const { valid, summary } = JSON.parse(stdout) as Results;
      expect(valid).toBe('unknown');
      expect(summary).toContain('n1→n2');
      await untilNothingIsLeft();
    });
  });
});
