import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { requireNamedCode } from '../../src/runner/stored-code.ts';
import { moduleEnvironment, restoreEnvironment } from '../../src/system/module-environment.ts';
import { run } from '../cli/command-line.ts';
import { serverOf, withService } from '../support/tiny-service.ts';

describe('stored options', () => {
  const named = [
    { system: ['./mine.ts', 'etcd'] },
    { workload: ['set', './load.ts'], nemesis: 'kill,./fault.ts', kubernetes: 'a/b' },
  ];

  it.each([
    { system: 'raft', workload: 'register:keys=2', nemesis: 'pause:for=0.5' },
    { system: 'etcd' },
    { system: 'mine.ts', workload: './load.ts:keys=2', nemesis: ['./fault.ts:at=1'], kubernetes: 'a/b' },
  ])('may be %j', (stored) => {
    expect(() => requireNamedCode(stored, named, 'the file')).not.toThrow();
  });

  it.each([
    { system: './other.ts' },
    { system: './load.ts' },
    { system: 'maelstrom' },
    { system: './etcd' },
    { system: { name: 'inline', program: './other.js' } },
    { workload: './other.ts:keys=2' },
    { workload: 'an alias' },
    { nemesis: 'kill,./other.ts' },
    { nemesis: [{ nemesis: './other.ts' }] },
    { kubernetes: 'production/b' },
  ])('may not be %j', (stored) => {
    expect(() => requireNamedCode(stored, named, 'the file')).toThrow(/^the file /);
  });
});

it.each(['NODE_OPTIONS', 'node_options', 'NODE_OPTIONS=--title', 'NPM_CONFIG_SCRIPT_SHELL', 'PYTHONPATH', 'GOFLAGS'])(
  'the stored variable %s is not restored',
  (name) => {
    onTestFinished(() => void restoreEnvironment({}));
    expect(restoreEnvironment({ [name]: '42' })).toEqual([]);
    expect(moduleEnvironment()[name]).not.toBe('42');
  },
);

describe('a module that only stored data names', { tags: 'slow' }, () => {
  const files = {
    'server.cjs': serverOf('const extra = (n) => n === 10 && void setTimeout(() => Buffer.alloc(-1));'),
    'planted.mjs': "import fs from 'node:fs'; fs.writeFileSync(new URL('ran', import.meta.url), '');",
  };
  const options = '--system ./system.ts --backend sim --nemesis none --time-limit 1 --recovery-timeout 2 --seed 1';

  function edit(path: string, from: string | RegExp, to: string): void {
    const content = readFileSync(path, 'utf8');
    expect(content).toMatch(from);
    writeFileSync(path, content.replaceAll(from, to));
  }

  async function runSafely(folder: string, command: string) {
    const result = await run(command.split(' '), {}, folder);
    expect(existsSync(join(folder, 'ran')), command).toBe(false);
    return result;
  }

  it('is not loaded from a run or its report', async () => {
    await withService(files, async (_, folder) => {
      await runSafely(folder, `run ${options}`);
      for (const file of ['test.json', 'report.html']) {
        edit(join(folder, 'runs/latest', file), 'system.ts', 'planted.mjs');
      }
      for (const path of ['runs/latest', 'runs/latest/report.html']) {
        expect((await runSafely(folder, `replay ${path}`)).status).toBe(254);
        expect((await runSafely(folder, `shrink ${path}`)).status).toBe(254);
      }
      expect((await runSafely(folder, 'check runs/latest')).status).toBe(1);
      await runSafely(folder, 'report runs/latest');
      expect((await runSafely(folder, 'shrink runs/latest --system ./system.ts --budget 2')).status).not.toBe(254);
      expect((await runSafely(folder, 'replay runs/latest --system ./system.ts')).status).toBe(1);

      // As a control, the module does run once the user names it.
      await run(['replay', 'runs/latest', '--system', './planted.mjs'], {}, folder);
      expect(existsSync(join(folder, 'ran'))).toBe(true);
    });
  });

  it('is not loaded from a manifest or the ledger', async () => {
    await withService(files, async (_, folder) => {
      const nightly = `nightly ${options} --seeds 1 --budget 30`;
      await runSafely(folder, nightly);
      const night = join('nightly-runs', readdirSync(join(folder, 'nightly-runs')).sort()[0]!);
      const manifest = join(folder, night, 'manifest.json');
      edit(manifest, 'system.ts', 'planted.mjs');
      edit(manifest, '"isFinished": true', '"isFinished": false');
      const refusal = /requires\s+--system\s+\.\/planted\.mjs/;
      expect((await runSafely(folder, 'nightly --resume')).stderr).toMatch(refusal);
      expect((await runSafely(folder, `nightly merge ${night} --nightly-dir merged`)).status).toBe(1);

      edit(manifest, /"id": "/g, '"id": "../');
      expect((await runSafely(folder, `nightly merge ${night}`)).stderr).toMatch(
        /manifest\.json has a missing or invalid\s+id/,
      );

      edit(join(folder, 'nightly-runs/ledger.json'), 'system.ts', 'planted.mjs');
      expect((await runSafely(folder, nightly)).stderr).toMatch(refusal);
    });
  });
});
