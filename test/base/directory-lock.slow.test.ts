import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { children, holder, killed, longPath, root, rounds, setUp, testExclusion } from './directory-lock.fixtures.ts';

setUp();

/** The process releases the lock and exits. */
async function released(child: ChildProcess): Promise<void> {
  child.stdin?.end();
  await once(child, 'exit');
  children.delete(child);
}

describe.each([longPath, 'data'])('a lock on the directory %s', (directory) => {
  beforeEach(() => void mkdirSync(join(root, directory), { recursive: true }));

  testExclusion(directory);

  it('leaves a copyable directory after release, even if earlier holders were killed', async () => {
    await killed((await holder(directory)).child);
    const { child } = await holder(directory);
    await released(child);
    cpSync(join(root, directory), join(root, 'copy'), { recursive: true });
    expect(readdirSync(join(root, 'copy'))).toEqual(['lock-2']);
    for (const each of [directory, 'copy']) {
      expect((await holder(each)).said).toBe('locked');
    }
  });

  it('goes to exactly one concurrent contender after release', async () => {
    let { child } = await holder(directory);
    for (let round = 0; round < rounds; round++) {
      const starters = Array.from({ length: 5 }, () => holder(directory));
      const freed = released(child);
      const holders = (await Promise.all(starters)).filter(({ said }) => said === 'locked');
      await freed;
      expect(holders.length).toBeLessThanOrEqual(1);
      child = holders[0]?.child ?? (await holder(directory)).child;
    }
  });

  it('stays with the holder of a recreated directory when the old holder releases', async () => {
    const { child } = await holder(directory);
    rmSync(join(root, directory), { recursive: true });
    mkdirSync(join(root, directory));
    expect((await holder(directory)).said).toBe('locked');
    await released(child);
    expect((await holder(directory)).said).toBe('directory-in-use');
  });

  it('stays with a paused process', async () => {
    const { child } = await holder(directory);
    child.kill('SIGSTOP');
    expect((await holder(directory)).said).toBe('directory-in-use');
  });

  it('goes to exactly one of several processes that find the holder dead', async () => {
    for (let round = 0; round < rounds; round++) {
      const starters = await Promise.all(Array.from({ length: 6 }, () => holder(directory)));
      const words = starters.map(({ said }) => said);
      expect(words.toSorted()).toEqual([...new Array<string>(5).fill('directory-in-use'), 'locked']);
      await Promise.all(starters.map(({ child }) => killed(child)));
    }
  });
});
