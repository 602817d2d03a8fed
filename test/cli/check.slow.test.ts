import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { check, readOf, written } from './check.fixtures.ts';
import { runInProcess as run, run as runInSubprocess, withDirectory } from './command-line.ts';

describe('imported histories', () => {
  it('get a checker inferred from their operations', async () => {
    const good = await check(written + readOf('1'));
    expect(good.stdout).toContain('all 2 operations are linearizable');
    expect(good.status).toBe(0);
    const bad = await check(written + readOf('2'), '--json');
    const results = JSON.parse(bad.stdout) as Results;
    expect(results).toMatchObject({ valid: false, checkers: { linearizability: { valid: false } } });
    expect(results.anomalies).toMatchObject([{ kind: 'thin-air-read', operations: expect.arrayContaining([2, 3]) }]);
    expect(bad.status).toBe(1);
  });
});

it('checks the node logs of a run', async () => {
  await withDirectory(async (directory) => {
    await runInSubprocess(['run', '--backend', 'sim', '--seed', '1', '--time-limit', '2', '--runs-dir', directory]);
    const folder = join(directory, 'latest');
    expect((await run(['check', folder, '--checker', 'logs'])).stdout).toContain('no error patterns in');
    writeFileSync(join(folder, 'nodes', 'n1', 'stderr.log'), 'all is well\npanic: no leader\n');
    const patterns = join(directory, 'patterns.json');
    writeFileSync(patterns, '[{"kind": "boast", "pattern": "well$"}]');
    const crash = await run(['check', folder, '--checker', 'logs']);
    expect(crash.stdout).toContain('crash: n1 logged at line 2 of stderr.log: panic: no leader');
    expect((await run(['check', folder, '--checker', 'logs', '--log-patterns', patterns])).stdout).toContain(
      'boast: n1',
    );
    writeFileSync(patterns, '[{"kind": "boast", "pattern": "("}]');
    expect(await run(['check', folder, '--checker', 'logs', '--log-patterns', patterns])).toMatchObject({
      status: 254,
    });
    expect((await run(['check', join(folder, 'history.jsonl'), '--checker', 'logs'])).stderr).toContain(
      'requires node logs',
    );
  });
});
