import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { isLong } from '../support/long.ts';
import { needsDocker } from '../support/needs.ts';
import { run, withDirectory } from './command-line.ts';

/** Runs a command that starts one Docker run, and checks that its nodes had a thread and wrote traces. */
async function resultsOf(runs: string, args: readonly string[]): Promise<Results> {
  const { stdout, stderr } = await run([...args, '--runs-dir', runs, '--json']);
  const printed = JSON.parse(stdout);
  const { folder } = args[0] === 'replay' ? printed.runs[0] : printed;
  const read = (...path: string[]) => readFileSync(join(folder, ...path), 'utf8');
  expect(JSON.parse(read('test.json')).options, stderr).toMatchObject({
    backend: 'docker',
    system: { options: { thread: 'true' } },
  });
  expect(read('nodes', 'n1', 'stdout.log')).toContain('with a thread');
  expect(read('nodes', 'n1', 'trace.jsonl')).toContain('"event":"receive"');
  return JSON.parse(read('results.json'));
}

function expectValid({ valid, summary, checkers, faults }: Results): void {
  expect(valid, summary).toBe(true);
  expect(checkers['protocol']?.reason).toMatch(/show no violation of a Raft safety invariant/);
  expect(faults.filter(({ effective }) => effective)).not.toEqual([]);
}

const threaded = (args: string) => ['run', '--option', 'thread=true', '--seed', '7', ...args.split(' ')];

describe.skipIf(!(await needsDocker()))('raft-chaos run --option thread=true', () => {
  it('is valid under a partition, a pause and a kill', async () => {
    const faults = 'partition:at=1:for=1,pause:at=2.5:for=1,kill:at=4:for=1';
    const args = threaded(
      `--nodes 3 --time-limit 6 --option application=disk --option snapshot-every=20 --nemesis ${faults}`,
    );
    await withDirectory(async (runs) => expectValid(await resultsOf(runs, args)));
  });

  it
    .runIf(isLong)
    .each([
      '--workload register --nemesis membership,transfer,pause',
      '--workload append --nodes 3 --option application=deliveries --nemesis partition,kill',
      '--workload append --nodes 3 --option application=disk --option padding=100000 --nemesis power,disk,clock',
    ])('is valid with %s', async (args) => {
    await withDirectory(async (runs) =>
      expectValid(await resultsOf(runs, threaded(`--option snapshot-every=100 ${args}`))),
    );
  });

  it.runIf(isLong)('finds a protocol bug planted in the thread, and replays with a thread', async () => {
    await withDirectory(async (runs) => {
      expect((await resultsOf(runs, threaded('--bug lost-ack --nodes 3 --time-limit 15'))).valid).toBe(false);
      await resultsOf(runs, ['replay', join(runs, 'latest')]);
    });
  });
});
