import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import type { DiskOutcome } from '../../../src/simulator/world/disk-scheduler.ts';
import { sectorBytes } from '../../../src/simulator/world/file-tree.ts';
import { bytesOf, codeOf, filled, machine, outcomes, SEEDS, textOf } from './disk-machine.ts';

describe('a power loss', () => {
  it('spares the trace, although neither it nor its name was synced', async () => {
    const { open, write, makeDirectory, syncDirectory, device } = machine(1);
    await makeDirectory('data');
    await syncDirectory();
    await write(await open('data/log'), 0, bytesOf('a'));
    await write(await open('data/trace.jsonl'), 0, bytesOf('b'));
    expect(device.powerLoss(seededRandom(1), 'all')).toEqual([
      { operation: 'create', path: '/data/log', count: 1 },
      { operation: 'write', path: '/data/log', count: 1 },
    ]);
    expect(device.names('data')).toEqual(['trace.jsonl']);
    expect(textOf(device.content('data/trace.jsonl'))).toBe('b');
  });

  it('keeps, tears or drops unsynced writes at sector boundaries', async () => {
    const seen = await outcomes(async (seed) => {
      const { open, write, syncDirectory, powerLoss, read } = machine(seed);
      const file = await open('a');
      await syncDirectory();
      await write(file, 100, filled(sectorBytes * 2, 1));
      powerLoss();
      const left = (await read('a')) ?? new Uint8Array(0);
      const kept = [left[100] ?? 0, left[sectorBytes] ?? 0, left[2 * sectorBytes] ?? 0];
      expect(
        left.reduce((sum, byte) => sum + byte, 0),
        `seed ${seed}`,
      ).toBe((kept[0] ?? 0) * (sectorBytes - 100) + (kept[1] ?? 0) * sectorBytes + (kept[2] ?? 0) * 100);
      return kept;
    });
    expect(seen.size).toBe(8);
  });

  it('may undo or keep a truncation that was not synced', async () => {
    const seen = await outcomes(async (seed) => {
      const { open, write, sync, truncate, syncDirectory, powerLoss, read } = machine(seed);
      const file = await open('a');
      await syncDirectory();
      await write(file, 0, bytesOf('abcdef'));
      await sync(file);
      await truncate(file, 2);
      powerLoss();
      return textOf(await read('a'));
    });
    expect(seen).toEqual(new Set(['"abcdef"', '"ab"']));
  });

  it('may lose a new file, even a synced one, unless its directory was synced', async () => {
    const scenario = (syncsDirectory: boolean) => async (seed: number) => {
      const { open, write, sync, makeDirectory, syncDirectory, powerLoss, read, list } = machine(seed);
      await makeDirectory('d');
      await syncDirectory();
      const file = await open('d/a');
      await write(file, 0, bytesOf('x'));
      await sync(file);
      if (syncsDirectory) {
        await syncDirectory('d');
      }
      powerLoss();
      expect(await list('d')).toEqual((await read('d/a')) === null ? [] : ['a']);
      return textOf(await read('d/a'));
    };
    expect(await outcomes(scenario(false))).toEqual(new Set(['null', '"x"']));
    expect(await outcomes(scenario(true))).toEqual(new Set(['"x"']));
  });

  it('keeps either the old or the new file after a rename over it', async () => {
    const seen = await outcomes(async (seed) => {
      const { open, write, sync, rename, syncDirectory, powerLoss, read, list } = machine(seed);
      const old = await open('vote');
      await write(old, 0, bytesOf('old'));
      await sync(old);
      await syncDirectory();
      const next = await open('vote.new');
      await write(next, 0, bytesOf('new'));
      await sync(next);
      await rename('vote.new', 'vote');
      powerLoss();
      return [textOf(await read('vote')), await list()];
    });
    expect(seen).toEqual(new Set(['["old",["vote"]]', '["old",["vote","vote.new"]]', '["new",["vote"]]']));
  });

  it('keeps a moved file in at least one of its two directories', async () => {
    const scenario = (syncs: 'from' | 'to' | null) => async (seed: number) => {
      const { open, write, sync, rename, makeDirectory, syncDirectory, powerLoss, list } = machine(seed);
      await makeDirectory('from');
      await makeDirectory('to');
      await syncDirectory();
      const file = await open('from/a');
      await write(file, 0, bytesOf('x'));
      await sync(file);
      await syncDirectory('from');
      await rename('from/a', 'to/b');
      if (syncs !== null) {
        await syncDirectory(syncs);
      }
      powerLoss();
      return [...(await list('from')), ...(await list('to'))];
    };
    expect(await outcomes(scenario(null))).toEqual(new Set(['["a"]', '["a","b"]', '["b"]']));
    expect(await outcomes(scenario('to'))).toEqual(new Set(['["a","b"]', '["b"]']));
    // The removal of the old name is durable only together with the new name.
    expect(await outcomes(scenario('from'))).toEqual(new Set(['["b"]']));
  });

  it('says which changes it has lost or torn', async () => {
    const seen = await outcomes(async (seed) => {
      const { open, write, truncate, sync, syncDirectory, powerLoss, read } = machine(seed);
      const file = await open('a');
      await syncDirectory();
      await write(file, 0, filled(2 * sectorBytes, 1));
      await sync(file);
      await write(file, 0, filled(2 * sectorBytes, 2));
      await truncate(file, 3 * sectorBytes);
      await open('b');
      const discarded = powerLoss().map(({ operation, path, count }) => `${count} ${operation} ${path}`);
      const left = (await read('a')) ?? new Uint8Array(0);
      const kept = [left[0], left[sectorBytes]].filter((byte) => byte === 2).length;
      const expected = [
        (await read('b')) === null && '1 create /b',
        kept === 0 && '1 write /a',
        kept === 1 && '1 torn-write /a',
        left.length < 3 * sectorBytes && '1 truncate /a',
      ];
      expect(discarded, `seed ${seed}`).toEqual(expected.filter(Boolean));
      return discarded;
    });
    expect(seen.size).toBe(12);
  });

  it('names each change that it undoes, and a file by its last path', async () => {
    const { open, write, rename, remove, makeDirectory, syncDirectory, device } = machine(1);
    await makeDirectory('old');
    const file = await open('old/a');
    await open('b');
    await syncDirectory('old');
    await syncDirectory();
    await write(file, 0, bytesOf('one'));
    await write(file, 3, bytesOf('two'));
    await rename('old/a', 'c');
    await remove('b');
    expect(device.powerLoss(seededRandom(1), 'all')).toEqual([
      { operation: 'rename', path: '/old/a', newPath: '/c', count: 1 },
      { operation: 'remove', path: '/b', count: 1 },
      { operation: 'remove', path: '/old/a', count: 1 },
      { operation: 'write', path: '/c', count: 2 },
    ]);
  });

  it.each([
    ['names a write whose sync has failed', false, [{ operation: 'write', path: '/a', count: 1 }]],
    ['does not name it if it was repeated and synced', true, []],
  ])('%s', async (_, isRepeated, discarded) => {
    const { open, write, sync, syncDirectory, device } = machine(1);
    const file = await open('a');
    await syncDirectory();
    await write(file, 0, bytesOf('one'));
    device.impair('eio', { kind: 'error', code: 'EIO', ratio: 1, operations: ['fdatasync'] });
    await expect(sync(file)).rejects.toThrow('EIO');
    device.heal('eio');
    if (isRepeated) {
      await write(file, 0, bytesOf('one'));
    }
    await sync(file);
    expect(device.powerLoss(seededRandom(1), 'all')).toEqual(discarded);
  });

  it('keeps any of the new files of a directory that was not synced', async () => {
    const seen = await outcomes(async (seed) => {
      const { open, powerLoss, list } = machine(seed);
      for (const name of ['a', 'b', 'c']) {
        await open(name);
      }
      powerLoss();
      return list();
    });
    expect(seen.size).toBe(8);
  });

  it('may bring a removed file back until the directory is synced', async () => {
    const scenario = (syncs: boolean) => async (seed: number) => {
      const { open, remove, syncDirectory, powerLoss, list } = machine(seed);
      await open('a');
      await syncDirectory();
      await remove('a');
      if (syncs) {
        await syncDirectory();
      }
      powerLoss();
      return list();
    };
    expect(await outcomes(scenario(false))).toEqual(new Set(['["a"]', '[]']));
    expect(await outcomes(scenario(true))).toEqual(new Set(['[]']));
  });

  it('a sync covers only the writes that completed before it was called', async () => {
    const seen = await outcomes(async (seed) => {
      const { virtual, open, syncDirectory, powerLoss, read } = machine(seed);
      const file = await open('a');
      await syncDirectory();
      const done: string[] = [];
      file.fdatasync(() => done.push('synced'));
      file.write(0, bytesOf('late'), () => done.push('written'));
      await virtual.run();
      expect(done).toEqual(['written', 'synced']);
      powerLoss();
      return textOf(await read('a'));
    });
    expect(seen).toEqual(new Set(['"late"', '""']));
  });

  it('keeps synced data and any subset of unsynced sectors', { tags: 'slow' }, async () => {
    const sector = fc.record({
      at: fc.nat(5000),
      length: fc.integer({ min: 1, max: 3000 }),
      sync: fc.boolean(),
    });
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 0xffffffff }),
        fc.array(sector, { maxLength: 12 }),
        async (seed, writes) => {
          const { open, write, sync, syncDirectory, powerLoss, read } = machine(seed);
          const file = await open('log');
          await syncDirectory();
          /**
           * The values that each position may have after a power loss: the last synced one and all
           * later ones.
           */
          const possible: number[][] = [];
          for (const [number, { at, length, sync: synced }] of writes.entries()) {
            await write(file, at, filled(length, number + 1));
            for (let i = 0; i < at + length; i++) {
              possible[i] ??= [0];
            }
            for (let i = at; i < at + length; i++) {
              possible[i]?.push(number + 1);
            }
            if (!synced) {
              continue;
            }
            await sync(file);
            for (let i = 0; i < possible.length; i++) {
              possible[i] = possible[i]?.slice(-1) ?? [];
            }
          }
          powerLoss();
          const left = (await read('log')) ?? new Uint8Array(0);
          const wrong = possible.findIndex(
            (values, i) => !values.includes(left[i] ?? 0) || (i >= left.length && !values.includes(0)),
          );
          expect(wrong, `seed ${seed}: byte ${wrong} is ${left[wrong]}, may be ${possible[wrong]}`).toBe(-1);
        },
      ),
      { numRuns: 200 },
    );
  });
});

describe('a process crash', () => {
  it('loses no acknowledged write, synced or not', async () => {
    for (const seed of SEEDS) {
      const { open, write, crash, read } = machine(seed);
      await write(await open('a'), 0, bytesOf('written'));
      crash();
      expect(textOf(await read('a')), `seed ${seed}`).toBe('written');
    }
  });

  it('applies or drops pending operations immediately, without calling back', async () => {
    const seen = await outcomes(async (seed) => {
      const { virtual, open, crash, read } = machine(seed);
      const file = await open('a');
      const reported: string[] = [];
      file.write(0, bytesOf('one'), () => reported.push('one'));
      file.write(3, bytesOf('two'), () => reported.push('two'));
      crash();
      const atOnce = textOf(await read('a'));
      await virtual.run();
      expect(reported).toEqual([]);
      expect(textOf(await read('a'))).toBe(atOnce);
      return atOnce;
    });
    expect(seen).toEqual(new Set(['""', '"one"', '"\\u0000\\u0000\\u0000two"', '"onetwo"']));
  });

  it('blocks further operations by the process', async () => {
    const { disk, virtual, crash, read } = machine(1);
    const port = disk();
    crash();
    port.open('a', () => expect.unreachable('a dead process is told nothing'));
    await virtual.run();
    expect(await read('a')).toBeNull();
  });
});

describe('a lock', () => {
  it('is released by a process crash or a power loss', async () => {
    const { lock, makeDirectory, crash, powerLoss } = machine(1);
    await makeDirectory('d');
    for (const end of [crash, powerLoss, crash]) {
      await makeDirectory('d');
      await lock('d');
      expect(await codeOf(lock('d'))).toBe('directory-in-use');
      end();
    }
  });

  it('cannot be released by a dead former holder', async () => {
    const { virtual, lock, makeDirectory, syncDirectory, crash } = machine(1);
    await makeDirectory('d');
    await syncDirectory();
    const first = await lock('d');
    crash();
    await lock('d');
    first.release(() => expect.unreachable('a dead process is told nothing'));
    await virtual.run();
    expect(await codeOf(lock('d'))).toBe('directory-in-use');
  });
});

describe('an injected fault', () => {
  const decision = (change: Partial<DiskOutcome>): DiskOutcome => ({ delayNs: 1000, error: null, ...change });

  it('fails an operation without effect, with the code and the path', async () => {
    let full = false;
    const { open, write, read } = machine(1, ({ kind }) =>
      decision({ error: full && kind === 'write' ? 'ENOSPC' : null }),
    );
    const file = await open('log');
    await write(file, 0, bytesOf('fits'));
    full = true;
    await expect(write(file, 4, bytesOf('does not'))).rejects.toMatchObject({
      code: 'ENOSPC',
      message: expect.stringContaining('write log'),
    });
    expect(textOf(await read('log'))).toBe('fits');
  });

  it('permanently loses the writes of a failed sync, even if a later sync succeeds', async () => {
    const seen = await outcomes(async (seed) => {
      let broken = false;
      const { open, write, sync, syncDirectory, powerLoss, read } = machine(seed, ({ kind }) =>
        decision({ error: broken && kind === 'fdatasync' ? 'EIO' : null }),
      );
      const file = await open('log');
      await syncDirectory();
      await write(file, 0, bytesOf('lost'));
      broken = true;
      expect(await codeOf(sync(file))).toBe('EIO');
      broken = false;
      await sync(file);
      expect(textOf(await read('log'))).toBe('lost');
      powerLoss();
      return textOf(await read('log'));
    });
    expect(seen).toEqual(new Set(['""']));
  });

  it('slows down individual operations', async () => {
    const { virtual, open, sync } = machine(1, ({ kind }) => decision({ delayNs: kind === 'fdatasync' ? 5e9 : 1 }));
    const file = await open('a');
    const before = virtual.nowNs();
    await sync(file);
    expect(virtual.nowNs() - before).toBe(5e9);
  });
});
