import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess, start, withDirectory } from './command-line.ts';
import { longRun, type RunJson, runAndInterrupt } from './exit-status.fixtures.ts';

it('exits with 255 and no verdict if the run folder is removed', async () => {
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

it('exits with 255 and stores no verdict if the report cannot be written', async () => {
  const { status, stdout, stderr, files } = await runAndInterrupt([], (runs) =>
    mkdirSync(join(runs, 'latest/report.html')),
  );
  expect(stdout).toBe('');
  expect(stderr).toContain('report.html');
  expect(status).toBe(255);
  expect(files['junit.xml']).toContain('errors="3"');
  expect(JSON.parse(files['results.json'] ?? '')).toMatchObject({ valid: 'unknown' });
});

it('is unknown, not a harness failure, if the user force-stops the run', async () => {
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

it('runs a single-node swarm, with the faults that apply to one node', async () => {
  await withDirectory(async (runs) => {
    const args = ['run', '--backend', 'sim', '--nodes', '1', '--seeds', '3', '--seed', '1', '--time-limit', '3'];
    const { status, stdout } = await runInProcess([...args, '--runs-dir', runs]);
    expect(stdout).toContain('0 invalid');
    expect(status).not.toBe(255);
  });
});
