import { mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess, start, withDirectory } from './command-line.ts';

/** A light run that lasts until it is interrupted. */
const longRun = ['run', '--backend', 'sim', '--nodes', '3', '--nemesis', 'none', '--rate', '5', '--time-limit', '2h'];

interface RunJson {
  readonly status: number;
  readonly valid?: unknown;
  readonly error?: { readonly code: string };
}

/** Starts a long run, calls `beforeInterrupt`, and then sends SIGINT. */
async function runAndInterrupt(args: readonly string[], beforeInterrupt: (runs: string) => void) {
  return withDirectory(async (runs) => {
    const running = start([...longRun, ...args, '--runs-dir', runs]);
    await running.waitForStderr('running');
    await new Promise((resolve) => setTimeout(resolve, 100));
    beforeInterrupt(runs);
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

it('an interrupted run is unknown, with status 2', { tags: 'integration' }, async () => {
  const { status, stdout } = await runAndInterrupt([], () => undefined);
  expect(stdout).toMatch(/^UNKNOWN {2}/);
  expect(status).toBe(2);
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
])('prints one JSON document and one message for bad usage: %j', async (args, message) => {
  const { status, stdout, stderr } = await runInProcess([...args, '--json']);
  expect(JSON.parse(stdout) as RunJson).toMatchObject({
    status: 254,
    error: { message: expect.stringContaining(message) },
  });
  expect(stderr).toContain(message);
  expect(status).toBe(254);
});

it('exits with 255 and no verdict if the run folder is removed', { tags: 'slow' }, async () => {
  // A rename is atomic. A recursive delete would race with the run's writes.
  const remove = (runs: string): void => renameSync(join(runs, 'raft-broadcast'), join(runs, 'elsewhere'));
  const { status, stdout, stderr } = await runAndInterrupt([], remove);
  expect(stdout).toBe('');
  expect(stderr).toContain('history.jsonl was removed during the run');
  expect(status).toBe(255);
  const asJson = await runAndInterrupt(['--json'], remove);
  const document = JSON.parse(asJson.stdout) as RunJson;
  expect(document).toMatchObject({ status: 255, valid: 'unknown', error: { code: 'history-lost' } });
});

it('exits with 255 and stores no verdict if the report cannot be written', { tags: 'slow' }, async () => {
  const { status, stdout, stderr, files } = await runAndInterrupt([], (runs) =>
    mkdirSync(join(runs, 'latest/report.html')),
  );
  expect(stdout).toBe('');
  expect(stderr).toContain('report.html');
  expect(status).toBe(255);
  expect(files['junit.xml']).toContain('errors="3"');
  expect(JSON.parse(files['results.json'] ?? '')).toMatchObject({ valid: 'unknown' });
});

it('is unknown, not a harness failure, if the user force-stops the run', { tags: 'slow' }, async () => {
  await withDirectory(async (runs) => {
    const running = start([...longRun, '--json', '--runs-dir', runs]);
    await running.waitForStderr('running');
    // Two different signals, because identical ones may be coalesced.
    running.kill('SIGINT');
    running.kill('SIGTERM');
    const { status, stdout } = await running.finished;
    expect(JSON.parse(stdout) as RunJson).toMatchObject({ status: 2, valid: 'unknown' });
    expect(status).toBe(2);
  });
});

it('runs a single-node swarm, with the faults that apply to one node', { tags: 'slow' }, async () => {
  await withDirectory(async (runs) => {
    const args = ['run', '--backend', 'sim', '--nodes', '1', '--seeds', '3', '--seed', '1', '--time-limit', '3'];
    const { status, stdout } = await runInProcess([...args, '--runs-dir', runs]);
    expect(stdout).toContain('3 of 3 runs');
    expect(stdout).not.toMatch(/\d invalid/);
    expect(status).not.toBe(255);
  });
});
