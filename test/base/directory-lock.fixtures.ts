import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { scaled } from '../support/scale.ts';

export const rounds = scaled(1, 3);
export let root = '';
export const children = new Set<ChildProcess>();

export function setUp(): void {
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'raft-chaos-lock-'));
  });

  afterEach(async () => {
    await Promise.all([...children].map(killed));
    rmSync(root, { recursive: true });
  });
}

/** A process that tries to acquire the lock, and the result that it reported. */
export async function holder(directory: string): Promise<{ child: ChildProcess; said: string }> {
  const child = spawn(process.execPath, [join(import.meta.dirname, 'lock-holder.mjs'), root, directory], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  children.add(child);
  const [said] = (await once(createInterface({ input: child.stdout }), 'line')) as [string];
  return { child, said };
}

export async function killed(child: ChildProcess): Promise<void> {
  children.delete(child);
  if (child.exitCode !== null || child.signalCode !== null) {
    return;
  }
  child.kill('SIGKILL');
  await once(child, 'exit');
}

export const longPath = `${'a-long-name/'.repeat(12)}data`;

export function testExclusion(directory: string): void {
  it('is exclusive, and free as soon as its holder is killed', async () => {
    let { child, said } = await holder(directory);
    expect(said).toBe('locked');
    for (let round = 0; round < rounds; round++) {
      expect((await holder(directory)).said).toBe('directory-in-use');
      await killed(child);
      ({ child, said } = await holder(directory));
      expect(said).toBe('locked');
    }
    // Only one lock file is left.
    expect(readdirSync(join(root, directory))).toEqual([`lock-${rounds + 1}`]);
  });
}
