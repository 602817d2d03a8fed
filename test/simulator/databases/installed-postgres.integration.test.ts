import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { run as runCommand, writeFiles } from '../../cli/command-line.ts';
import { needsPostgres } from '../../support/needs.ts';
import { runWithPostgres } from '../../support/postgres-world.ts';
import { specOf } from '../../support/spec.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';

const programAt = (name: string): string => join(import.meta.dirname, 'programs', name);

describe.skipIf(!needsPostgres())('an installed server', () => {
  const server = 'installed';

  it('differs from an ordinary server in at most 2 of 39 hard probes', async () => {
    const expected = readFileSync(programAt('probes.txt'), 'utf8').trim().split('\n');
    const lines = await runWithPostgres(programAt('probes.mjs'), { server, timeMs: 120_000 });
    expect(lines).toHaveLength(39);
    const different = lines.filter((line) => !expected.includes(line));
    expect(different.length, different.join('\n')).toBeLessThanOrEqual(2);
  });

  it.each([
    [{ sql: 'create tabel' }, 'bad-system', 'syntax error at or near "tabel"'],
    [{ settings: { work_mem: 'much' } }, 'not-simulated', 'invalid value for parameter "work_mem"'],
  ])('reports an error for %j', async (options, code, text) => {
    const run = runWithPostgres(programAt('writer.mjs'), { server, ...options });
    await expect(run).rejects.toMatchObject({ name: 'UsageError', code, message: expect.stringContaining(text) });
  });

  it('finds the lost updates in the example, and none with FOR UPDATE', async () => {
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

  it('is the default, is named in the verdict, and is required by replay and shrink', () => {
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

  it.each(['SIGINT', 'SIGKILL'] as const)('leaves nothing behind after %s', async (signal) => {
    const child = spawn(process.execPath, [programAt('stopped-backend.mjs')], { detached: true });
    const [directory] = (await once(createInterface(child.stdout), 'line')) as [string];
    const processes = (): string => spawnSync('pgrep', ['-f', directory], { encoding: 'utf8' }).stdout;
    expect(processes()).not.toBe('');
    process.kill(-Number(child.pid), signal);
    await expect.poll(() => existsSync(dirname(directory))).toBe(false);
    expect(processes()).toBe('');
  });
});
