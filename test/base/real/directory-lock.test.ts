import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { scaled } from '../../support/scale.ts';

const rounds = scaled(1, 3);
let root = '';
let nodeFlags: readonly string[] = [];
const withoutProc = ['--require', join(import.meta.dirname, 'no-proc.cjs')];
const children = new Set<ChildProcess>();

/** A process that tries to acquire the lock, and the result that it reported. */
async function holder(directory: string, environment = {}): Promise<{ child: ChildProcess; output: string }> {
  const child = spawn(process.execPath, [...nodeFlags, join(import.meta.dirname, 'lock-holder.mjs'), root, directory], {
    env: { ...process.env, ...environment },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  children.add(child);
  const [output] = (await once(createInterface({ input: child.stdout }), 'line')) as [string];
  return { child, output };
}

async function killed(child: ChildProcess): Promise<void> {
  children.delete(child);
  if (child.exitCode !== null || child.signalCode !== null) {
    return;
  }
  child.kill('SIGKILL');
  await once(child, 'exit');
}

const longPath = `${'a-long-name/'.repeat(12)}data`;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'raft-chaos-lock-'));
});

afterEach(async () => {
  await Promise.all([...children].map(killed));
  rmSync(root, { recursive: true });
});

/** The process releases the lock and exits. */
async function released(child: ChildProcess): Promise<void> {
  child.stdin?.end();
  await once(child, 'exit');
  children.delete(child);
}

it('excludes processes that reach a long directory in different ways', async () => {
  mkdirSync(join(root, longPath), { recursive: true });
  symlinkSync(longPath, join(root, 'short'));
  nodeFlags = withoutProc;
  expect((await holder(longPath, { TMPDIR: join(root, longPath) })).output).toBe('locked');
  expect((await holder('short')).output).toBe('directory-in-use');
  nodeFlags = [];
  expect((await holder(longPath)).output).toBe('directory-in-use');
});

describe.each([
  ['a short path', 'data', []],
  ['a long path', longPath, []],
  ['a long path, without /proc', longPath, withoutProc],
])('a lock on a directory with %s', (_, directory, flags) => {
  beforeEach(() => {
    nodeFlags = flags;
    mkdirSync(join(root, directory), { recursive: true });
  });

  it('is exclusive, and free as soon as its holder is killed', {
    tags: directory === longPath ? [] : ['slow'],
  }, async () => {
    let { child, output } = await holder(directory);
    expect(output).toBe('locked');
    for (let round = 0; round < rounds; round++) {
      expect((await holder(directory)).output).toBe('directory-in-use');
      await killed(child);
      ({ child, output } = await holder(directory));
      expect(output).toBe('locked');
    }
    // Only one lock file is left.
    expect(readdirSync(join(root, directory))).toEqual([`lock-${rounds + 1}`]);
  });

  it('leaves a copyable directory after release, even if earlier holders were killed', { tags: 'slow' }, async () => {
    await killed((await holder(directory)).child);
    const { child } = await holder(directory);
    await released(child);
    cpSync(join(root, directory), join(root, 'copy'), { recursive: true });
    expect(readdirSync(join(root, 'copy'))).toEqual(['lock-2']);
    for (const each of [directory, 'copy']) {
      expect((await holder(each)).output).toBe('locked');
    }
  });

  it('goes to exactly one concurrent contender after release', { tags: 'slow' }, async () => {
    let { child } = await holder(directory);
    for (let round = 0; round < rounds; round++) {
      const contenders = Array.from({ length: 5 }, () => holder(directory));
      const freed = released(child);
      const holders = (await Promise.all(contenders)).filter(({ output }) => output === 'locked');
      await freed;
      expect(holders.length).toBeLessThanOrEqual(1);
      child = holders[0]?.child ?? (await holder(directory)).child;
    }
  });

  it('stays with the holder of a recreated directory when the old holder releases', { tags: 'slow' }, async () => {
    const { child } = await holder(directory);
    rmSync(join(root, directory), { recursive: true });
    mkdirSync(join(root, directory));
    expect((await holder(directory)).output).toBe('locked');
    await released(child);
    expect((await holder(directory)).output).toBe('directory-in-use');
  });

  it('stays with a paused process', { tags: 'slow' }, async () => {
    const { child } = await holder(directory);
    child.kill('SIGSTOP');
    expect((await holder(directory)).output).toBe('directory-in-use');
  });

  it('goes to exactly one of several processes that find the holder dead', { tags: 'slow' }, async () => {
    for (let round = 0; round < rounds; round++) {
      const contenders = await Promise.all(Array.from({ length: 6 }, () => holder(directory)));
      const outputs = contenders.map(({ output }) => output);
      expect(outputs.toSorted()).toEqual([...new Array<string>(5).fill('directory-in-use'), 'locked']);
      await Promise.all(contenders.map(({ child }) => killed(child)));
    }
  });
});
