import { mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { isLong } from '../support/long.ts';
import { runHere, start, withDirectory } from './command-line.ts';

/** Long enough to be disturbed, and light. */
const longRun = ['run', '--backend', 'sim', '--nodes', '3', '--nemesis', 'none', '--rate', '5', '--time-limit', '2h'];

interface Ending {
  readonly status: number;
  readonly valid?: unknown;
  readonly error?: { readonly code: string };
}

/** A long run that `disturb` disturbs and the first Ctrl-C then ends. */
async function disturbed(words: readonly string[], disturb: (runs: string) => void) {
  return withDirectory(async (runs) => {
    const running = start([...longRun, ...words, '--runs-dir', runs]);
    await running.saying('running');
    await new Promise((resolve) => setTimeout(resolve, 100));
    disturb(runs);
    running.kill('SIGINT');
    const finished = await running.finished;
    const files = Object.fromEntries(
      readdirSync(runs, { recursive: true, encoding: 'utf8' })
        .filter((name) => name.startsWith('latest') && /junit.xml|results.json/.test(name))
        .map((name) => [name.replace('latest/', ''), readFileSync(join(runs, name), 'utf8')]),
    );
    return { ...finished, files };
  });
}

it('is one verdict and one status if nothing fails', async () => {
  const { status, stdout } = await disturbed([], () => undefined);
  expect(stdout).toMatch(/^UNKNOWN {2}/);
  expect(status).toBe(2);
});

it.runIf(isLong)('is a failure, and no verdict, if the folder of the run is not there any more', async () => {
  // In one step, for the run would write new files while the old ones are removed one by one.
  const remove = (runs: string): void => renameSync(join(runs, 'raft-broadcast'), join(runs, 'elsewhere'));
  const { status, stdout, stderr } = await disturbed([], remove);
  expect(stdout).toBe('');
  expect(stderr).toContain('history.jsonl was removed during the run');
  expect(status).toBe(255);
  const forPrograms = await disturbed(['--json'], remove);
  const document = JSON.parse(forPrograms.stdout) as Ending;
  expect(document).toMatchObject({ status: 255, valid: 'unknown', error: { code: 'history-lost' } });
});

it.runIf(isLong)('is a failure, and no verdict in any file, if the report cannot be written', async () => {
  const { status, stdout, stderr, files } = await disturbed([], (runs) => mkdirSync(join(runs, 'latest/report.html')));
  expect(stdout).toBe('');
  expect(stderr).toContain('report.html');
  expect(status).toBe(255);
  expect(files['junit.xml']).toContain('errors="3"');
  expect(JSON.parse(files['results.json'] ?? '')).toMatchObject({ valid: 'unknown' });
});

it.runIf(isLong)('is unknown, and no failure, if the user stops the run at once', async () => {
  await withDirectory(async (runs) => {
    const running = start([...longRun, '--json', '--runs-dir', runs]);
    await running.saying('running');
    // Two different signals, for the second of two equal ones may be lost.
    running.kill('SIGINT');
    running.kill('SIGTERM');
    const { status, stdout } = await running.finished;
    expect(JSON.parse(stdout) as Ending).toMatchObject({ status: 2, valid: 'unknown' });
    expect(status).toBe(2);
  });
});

it.each([
  [['run', '--backend', 'sim', '--nodes', '1', '--nemesis', 'partition'], 'needs more than one node'],
  [['run', '--option', 'election-timeout=300ms..300ms'], 'at the same time'],
  [['run', '--nemesis', 'kill:every=90:for=60'], 'each fault lasts 60 s, but the run ends after 30 s'],
  [['run', '--recovery-timeout', '200ms'], 'may not have elected a leader'],
  [['run', '--op-timeout', '1ms'], 'clients would time out'],
  [['run', '--backend', 'sim', '--latency', 'link=200ms'], 'an election takes up to 404 ms'],
  [['run', '--backend', 'sim', '--latency', 'sync=400ms'], 'too long for election-timeout'],
  [['run', '--option', 'limits=segmentBytes=1'], 'invalid node limit: segmentBytes=1'],
  [['check', 'no-such-file'], 'there is no file or folder'],
  [['run', '--no-such-option'], 'unknown option'],
])('is one document and one sentence for bad usage: %j', async (words, sentence) => {
  const { status, stdout, stderr } = await runHere([...words, '--json']);
  expect(JSON.parse(stdout) as Ending).toMatchObject({
    status: 254,
    error: { message: expect.stringContaining(sentence) },
  });
  expect(stderr).toContain(sentence);
  expect(status).toBe(254);
});

it.runIf(isLong)('runs a swarm of one node, with faults that one node can have', async () => {
  await withDirectory(async (runs) => {
    const words = ['run', '--backend', 'sim', '--nodes', '1', '--seeds', '3', '--seed', '1', '--time-limit', '3'];
    const { status, stdout } = await runHere([...words, '--runs-dir', runs]);
    expect(stdout).toContain('0 invalid');
    expect(status).not.toBe(255);
  });
});
