import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  checkOutput,
  listDirectory,
  listFilesRecursive,
  replaceFile,
  resolveFile,
  writeOutput,
} from '../../../src/base/real/folder-files.ts';
import { needsLinux } from '../../support/needs.ts';

let root: string;
let folder: string;
/** A file outside the folder, which must be neither read nor changed. */
let outside: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  folder = join(root, 'folder');
  outside = join(root, 'outside');
  mkdirSync(join(folder, 'nodes/n1'), { recursive: true });
  writeFileSync(join(folder, 'nodes/n1/log'), 'log');
  mkdirSync(outside);
  writeFileSync(join(outside, 'secret'), 'secret');
});
afterEach(() => rmSync(root, { recursive: true }));

const isUnsafe = expect.objectContaining({ name: 'UsageError', code: 'unsafe-file' });

describe('reading in a folder', () => {
  it('finds files and directory entries, and tolerates missing ones', () => {
    expect(resolveFile(folder, 'nodes/n1/log')).toBe(join(folder, 'nodes/n1/log'));
    expect(resolveFile(folder, 'nodes/n2/log')).toBeNull();
    expect(listDirectory(folder, 'nodes')).toEqual(['n1']);
    expect(listDirectory(folder, 'missing')).toEqual([]);
    expect(listFilesRecursive(folder)).toEqual([{ path: 'nodes/n1/log', bytes: 3 }]);
  });

  it('accepts a folder that is a symlink, such as runs/latest', () => {
    symlinkSync('folder', join(root, 'latest'));
    expect(resolveFile(join(root, 'latest'), 'nodes/n1/log')).not.toBeNull();
  });

  it('does not follow symlinks to files or directories', () => {
    symlinkSync('../outside/secret', join(folder, 'file'));
    symlinkSync('../outside', join(folder, 'directory'));
    symlinkSync('.', join(folder, 'circle'));
    for (const path of ['file', 'directory/secret']) {
      expect(() => resolveFile(folder, path)).toThrow(isUnsafe);
    }
    expect(() => listDirectory(folder, 'directory')).toThrow(isUnsafe);
    expect(listFilesRecursive(folder)).toHaveLength(1);
  });

  it.each(['../outside/secret', 'nodes/../../outside/secret', '/etc/passwd', 'nodes//n1', '.', '', 'a\0b'])(
    'rejects path traversal via %j',
    (path) => {
      expect(() => resolveFile(folder, path)).toThrow(isUnsafe);
    },
  );

  it('rejects pipes and oversized files', () => {
    execFileSync('mkfifo', [join(folder, 'pipe')]);
    expect(() => resolveFile(folder, 'pipe')).toThrow(isUnsafe);
    expect(() => resolveFile(folder, 'nodes/n1/log', 2)).toThrow(isUnsafe);
  });
});

describe('writing into a folder', () => {
  it('replaces a file atomically', () => {
    const path = join(folder, 'report');
    replaceFile(path, ['one ', 'two']);
    expect(readFileSync(path, 'utf8')).toBe('one two');
    function* failing(): Generator<string> {
      yield 'half';
      throw new Error('no more');
    }
    expect(() => replaceFile(path, failing())).toThrow('no more');
    expect(readFileSync(path, 'utf8')).toBe('one two');
    expect(readdirSync(folder).sort()).toEqual(['nodes', 'report']);
  });

  it('does not write through symlinks, dangling or not', () => {
    for (const target of ['../outside/secret', '../outside/new']) {
      const path = join(folder, 'report');
      symlinkSync(target, path);
      for (const write of [replaceFile, writeOutput, checkOutput]) {
        expect(() => write(path, ['evil'])).toThrow(isUnsafe);
      }
      rmSync(path);
    }
    expect(readdirSync(outside)).toEqual(['secret']);
    expect(readFileSync(join(outside, 'secret'), 'utf8')).toBe('secret');
  });

  it('writes to a device only for a user-specified output', () => {
    expect(() => replaceFile('/dev/null', ['text'])).toThrow(isUnsafe);
    writeOutput('/dev/null', ['text']);
  });

  it.runIf(needsLinux('/dev/full'))('reports a full device', () => {
    expect(() => writeOutput('/dev/full', ['text'])).toThrow('ENOSPC');
  });
});
