import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from 'vitest';
import type { LoopbackServer } from '../../../src/base/real/loopback-server.ts';
import { serveRuns } from '../../../src/cli/serve/server.ts';
import { findRuns } from '../../../src/controller/store/run-list.ts';
import { failingNightly, pastNightlyRuns } from '../../nightly/report/fixtures.ts';
import { runInProcess } from '../command-line.ts';

export let root: string;
export let server: LoopbackServer;
/** The path of a valid run, as used in URLs. */
export let valid: string;

export function setUp(): void {
  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    const runs = join(root, 'runs');
    const common = [
      'run',
      '--backend',
      'sim',
      '--nemesis',
      'partition:at=1:for=2',
      '--time-limit',
      '4',
      '--rate',
      '50',
      '--runs-dir',
      runs,
    ];
    expect((await runInProcess([...common, '--seed', '1'])).status).toBe(0);
    expect(
      (await runInProcess([...common, '--seed', '2', '--workload', 'register', '--bug', 'stale-read'])).status,
    ).toBe(1);
    [valid = ''] = findRuns(runs, 2).map((path) => `runs/${path}`);
    const nightly = pastNightlyRuns().slice(-1);
    mkdirSync(join(root, 'nightly', failingNightly().id), { recursive: true });
    writeFileSync(join(root, 'nightly/history.jsonl'), nightly.map((past) => `${JSON.stringify(past)}\n`).join(''));
    server = await serveRuns(0, { runs, nightly: join(root, 'nightly') });
  });

  afterAll(async () => {
    await server.close();
    rmSync(root, { recursive: true });
  });
}

/** The folder of a running test, with the first lines of its history. */
export function begin(
  name: string,
  lines = 60,
): { readonly path: string; readonly folder: string; readonly rest: string } {
  const path = `runs/${name}/20991231T000000.000Z`;
  const folder = join(root, path);
  mkdirSync(folder, { recursive: true });
  cpSync(join(root, valid, 'test.json'), join(folder, 'test.json'));
  const history = readFileSync(join(root, valid, 'history.jsonl'), 'utf8').split('\n');
  writeFileSync(join(folder, 'history.jsonl'), `${history.slice(0, lines).join('\n')}\n`);
  // Sets the time of the last change into the future, since a slow test could otherwise make the
  // run look dead.
  utimesSync(join(folder, 'history.jsonl'), new Date(), new Date(Date.now() + 1e6));
  return { path, folder, rest: history.slice(lines).join('\n') };
}

export function end({ folder }: { readonly folder: string }): void {
  for (const name of ['results.json', 'report.html']) {
    cpSync(join(root, valid, name), join(folder, name));
  }
}
