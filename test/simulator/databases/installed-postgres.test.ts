import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { findPrograms } from '../../../src/simulator/databases/postgres/installed/programs.ts';
import { rewriteSql } from '../../../src/simulator/databases/postgres/installed/virtual-sql.ts';
import { run as runCommand, writeFiles } from '../../cli/command-line.ts';
import { needsPostgres } from '../../support/needs.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { scaled } from '../../support/scale.ts';
import { specOf } from '../../support/spec.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';

const programAt = (name: string): string => join(import.meta.dirname, 'programs', name);

it('explains how to install PostgreSQL if it is missing', () => {
  const expected = { code: 'no-postgres', remedy: expect.stringContaining('apt install') };
  expect(() => findPrograms([import.meta.dirname])).toThrow(expect.objectContaining(expected));
});

it.each([
  ['select CURRENT_TIMESTAMP, localtime(3)', 'select "current_timestamp"(), "localtime"(3)'],
  ['do $x$ begin perform current_date; end $x$', 'do $x$ begin perform "current_date"(); end $x$'],
  ["BEGIN; SET LOCAL lock_timeout = '1s'", "BEGIN; SET LOCAL virtual.lock_timeout = '1s'"],
  [`select 'it''s current_date', e'\\' current_date', $$current_date$$, "current_date" -- current_date`, null],
  ['select t.current_date, 1 as localtime, my_current_date', null],
  ['update jobs set lock_timeout = 5', null],
])('rewrites only what reads the real clock: %s', (input, expected) => {
  expect(rewriteSql(input).sql).toBe(expected ?? input);
});

describe.skipIf(!needsPostgres())('an installed server', () => {
  const server = 'installed';

  it('lets transactions overlap, deterministically and in virtual time', { tags: 'slow' }, async () => {
    const lines = await runWithPostgres(programAt('overlaps.mjs'), { server });
    expect(lines).toEqual([
      'different rows: ["ok 0","ok 0"]',
      'deadlock: ["40P01 10","ok 8"]',
      'skip locked: [1,2]',
      'lock timeout: "55P03 3"',
      'statement timeout: "57014 5"',
      'idle transaction: "ok 20"',
      'write skew, repeatable read: ["ok 0","ok 0"]',
      'write skew, serializable: ["ok 0","40001 0"]',
      'times: [7,0,"current_date"]',
      'pages: 5',
      'copied: 33',
      'cancelled: "57014 1"',
      'sleeps: ["ok 30","ok 20"]',
      expect.stringContaining('follows from the seed'),
    ]);
    for (let left = scaled(1, 10); left > 0; left--) {
      expect(await runWithPostgres(programAt('overlaps.mjs'), { server })).toEqual(lines);
    }
  });

  it('differs from an ordinary server in at most 2 of 39 hard probes', { tags: 'slow' }, async () => {
    const expected = readFileSync(programAt('probes.txt'), 'utf8').trim().split('\n');
    const lines = await runWithPostgres(programAt('probes.mjs'), { server, timeMs: 120_000 });
    expect(lines).toHaveLength(39);
    const different = lines.filter((line) => !expected.includes(line));
    expect(different.length, different.join('\n')).toBeLessThanOrEqual(2);
  });

  it.each([
    [{ sql: 'create tabel' }, 'bad-system', 'syntax error at or near "tabel"'],
    [{ settings: { work_mem: 'much' } }, 'not-simulated', 'invalid value for parameter "work_mem"'],
  ])('reports an error for %j', { tags: 'slow' }, async (options, code, text) => {
    const run = runWithPostgres(programAt('writer.mjs'), { server, ...options });
    await expect(run).rejects.toMatchObject({ name: 'UsageError', code, message: expect.stringContaining(text) });
  });

  it('finds the lost updates in the example, and none with FOR UPDATE', { tags: 'slow' }, async () => {
    const system = await loadSystem(join(import.meta.dirname, '../../../examples/services/counts/system.ts'));
    const run = (read: string) => {
      const load = { timeLimitMs: 3000, rate: 60, latencyUs: { link: [5000, 10_000] } } as const;
      const input = { backend: 'sim', system, systemOptions: { read }, nemeses: ['kill:nodes=db'], ...load } as const;
      return simulateRun(specOf(input, 1), { system: system.definition });
    };
    expect((await run('plain')).results.anomalies.map(({ kind }) => kind)).toContain('out-of-bounds');
    const locked = await run('for-update');
    expect(locked.results.valid).toBe(true);
    expect((await run('for-update')).historySha256).toBe(locked.historySha256);
  });

  it('is the default, is named in the verdict, and is required by replay and shrink', { tags: 'slow' }, () => {
    const withDb = (options: string) => ({ 'system.ts': moduleOf(`dependencies: { db: postgres(${options}) }`) });
    const sameIds = "require('node:http').createServer((_, response) => response.end('1')).listen(80);";
    return withService({ ...withDb(''), 'server.cjs': sameIds }, async (args, folder) => {
      const named = /server: +db: installed/;
      expect(await runCommand(args)).toMatchObject({ status: 1, stdout: expect.stringMatching(named) });
      const again = (command: string) => runCommand([command, 'runs/latest', '--system', './system.ts'], {}, folder);
      expect((await again('replay')).stdout).toContain('1 of 1 had the same history');
      writeFiles(folder, withDb("{ server: 'container' }"));
      for (const command of ['replay', 'shrink']) {
        const stderr = expect.stringContaining("the run used the server 'installed' for db, not 'container'");
        expect(await again(command)).toMatchObject({ status: 254, stderr });
      }
    });
  });

  it.each(['SIGINT', 'SIGKILL'] as const)('leaves nothing behind after %s', { tags: 'slow' }, async (signal) => {
    const child = spawn(process.execPath, [programAt('stopped-backend.mjs')], { detached: true });
    const [directory] = (await once(createInterface(child.stdout), 'line')) as [string];
    const processes = (): string => spawnSync('pgrep', ['-f', directory], { encoding: 'utf8' }).stdout;
    expect(processes()).not.toBe('');
    process.kill(-Number(child.pid), signal);
    await expect.poll(() => existsSync(dirname(directory))).toBe(false);
    expect(processes()).toBe('');
  });
});
