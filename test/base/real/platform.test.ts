// These tests only pretend to be on Windows. The CI workflow runs the main job on a real one.
import { existsSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { resolveLatest, updateLatest } from '../../../src/base/real/latest-run.ts';
import { withPasteableCommands } from '../../../src/base/real/pasteable-commands.ts';
import { chooseServers } from '../../../src/controller/spec/servers.ts';
import { Raft } from '../../../src/raft/index.ts';
import { simulatedSystem } from '../../../src/simulator/nodejs/simulated-system.ts';
import { run, withDirectory, writeFiles } from '../../cli/command-line.ts';

describe('on Windows', () => {
  const { platform } = process;
  beforeEach(() => void Object.defineProperty(process, 'platform', { value: 'win32' }));
  afterEach(() => void Object.defineProperty(process, 'platform', { value: platform }));

  it('the library says to use WSL', () => {
    expect(() => new Raft({ peers: { n1: '127.0.0.1:17001' }, self: 'n1', path: 'data' })).toThrow(
      expect.objectContaining({ code: 'unsupported-platform', remedy: expect.stringContaining('WSL') }),
    );
  });

  it('a simulated service is refused', () => {
    const service = simulatedSystem({ name: 'service', program: './server.js', port: 80, clients: {} }, null);
    expect(() => chooseServers(service, [])).toThrow(expect.objectContaining({ code: 'unsupported-platform' }));
  });

  it('`latest` needs no symlink, and replaces a stale one', async () => {
    await withDirectory(async (runs) => {
      writeFiles(runs, { 'test/old/test.json': '', 'test/new/test.json': '' });
      symlinkSync('test/old', join(runs, 'latest'));
      updateLatest(join(runs, 'test/new'));
      expect(resolveLatest(join(runs, 'latest'))).toBe(join(runs, 'test/new'));
      expect(resolveLatest(join(runs, 'latest/test.json'))).toBe(join(runs, 'test/new/test.json'));
    });
  });

  it.each(['../outside', '/etc', 'link'])('`latest` cannot lead to %s', async (target) => {
    await withDirectory(async (runs) => {
      writeFiles(runs, { 'latest-run.txt': target });
      symlinkSync('/etc', join(runs, 'link'));
      expect(() => resolveLatest(join(runs, 'latest'))).toThrow(expect.objectContaining({ code: 'unsafe-file' }));
    });
  });

  it.each([
    [String.raw`'my runs\a'`, String.raw`"my runs\a"`],
    [String.raw`'it'\''s'`, `"it's"`],
    [String.raw`'$(x)'\''y'`, `'$(x)''y'`],
  ])('a command has %s as %s', (posix, windows) => {
    expect(withPasteableCommands(`reproduce: raft-chaos replay ${posix}`).split(' replay ')[1]).toBe(windows);
  });
});

describe('the command line on Windows', { tags: 'integration' }, () => {
  const windows = {
    NODE_OPTIONS: "--import=data:text/javascript,Object.defineProperty(process,'platform',{value:'win32'})",
  };

  it('finds the latest run', async () => {
    await withDirectory(async (folder) => {
      await run(['run', '--backend', 'sim', '--nemesis', 'none', '--nodes', '1', '--time-limit', '2'], windows, folder);
      expect(existsSync(join(folder, 'runs/latest'))).toBe(false);
      for (const command of [['check'], ['replay'], ['report'], ['export', '--format', 'edn']]) {
        const { status, stderr } = await run([...command, 'runs/latest'], windows, folder);
        expect(status, stderr).toBe(0);
      }
    });
  });
});
