import { describe, expect, it } from 'vitest';
import { bytesOf, codeOf, machine, outcomes, SEEDS, textOf } from './disk-machine.ts';

const MS = 1e6;

describe('a full disk', () => {
  it('rejects creating or extending files, and allows everything else', async () => {
    const { device, open, write, truncate, sync, makeDirectory, syncDirectory, rename, remove, read, list } =
      machine(1);
    await makeDirectory('d');
    const file = await open('d/a');
    await write(file, 0, bytesOf('abcdef'));
    device.impair('full', { kind: 'full' });
    expect(await codeOf(open('b'))).toBe('ENOSPC');
    expect(await codeOf(makeDirectory('e'))).toBe('ENOSPC');
    expect(await codeOf(makeDirectory('d/e/f'))).toBe('ENOSPC');
    expect(await codeOf(write(file, 6, bytesOf('g')))).toBe('ENOSPC');
    // A write that extends the file by one byte fails completely.
    expect(await codeOf(write(file, 5, bytesOf('XY')))).toBe('ENOSPC');
    expect(textOf(await read('d/a'))).toBe('abcdef');
    await write(file, 4, bytesOf('EF'));
    await sync(file);
    await truncate(file, 5);
    expect(await codeOf(write(file, 5, bytesOf('F')))).toBe('ENOSPC');
    await makeDirectory('d');
    await open('d/a');
    await rename('d/a', 'd/b');
    await syncDirectory('d');
    expect([textOf(await read('d/b')), await list('d')]).toEqual(['abcdE', ['b']]);
    await remove('d/b');
    expect(device.counters().refused).toEqual({ ENOSPC: 6, EIO: 0 });
    device.heal('full');
    await write(await open('b'), 0, bytesOf('room'));
    expect(textOf(await read('b'))).toBe('room');
  });

  it('stays full until the last disk-full fault is healed', async () => {
    const { device, open } = machine(1);
    device.impair('first', { kind: 'full' });
    device.impair('second', { kind: 'full' });
    device.heal('first');
    expect(await codeOf(open('a'))).toBe('ENOSPC');
    device.heal('second');
    expect(await codeOf(open('a'))).toBe('no error');
  });
});

describe('a disk with errors', () => {
  it.each([1, 2, 3])('fails the configured fraction of the listed operations without effect; seed %i', async (seed) => {
    const { device, open, write, sync, read } = machine(seed);
    const file = await open('a');
    device.impair('fault', { kind: 'error', code: 'EIO', ratio: 0.25, operations: ['write', 'read'] });
    let failed = 0;
    const reads: (string | null)[] = [];
    let expected = '';
    for (let i = 0; i < 1000; i++) {
      const code = await codeOf(write(file, 0, bytesOf(`${i}`.padStart(4))));
      if (code === 'EIO') {
        failed += 1;
      } else {
        expected = `${i}`.padStart(4);
      }
      await sync(file);
      const found = await read('a').then(textOf, () => null);
      if (found === null) {
        failed += 1;
      }
      reads.push(found === null || found === expected ? null : found);
    }
    expect(reads.filter((wrong) => wrong !== null)).toEqual([]);
    expect(failed / 2000).toBeCloseTo(0.25, 1);
    expect(device.counters().refused).toEqual({ ENOSPC: 0, EIO: failed });
    expect(device.counters().operations).toBe(3001);
    device.heal('fault');
    for (let i = 0; i < 50; i++) {
      await write(file, 0, bytesOf('well'));
    }
    expect(device.counters().refused.EIO).toBe(failed);
  });

  it('combines the errors of all its faults', async () => {
    const { device, open, sync } = machine(1);
    const file = await open('a');
    for (const fault of ['first', 'second']) {
      device.impair(fault, { kind: 'error', code: 'EIO', ratio: 0.5, operations: ['fdatasync'] });
    }
    for (let i = 0; i < 1000; i++) {
      await codeOf(sync(file));
    }
    expect(device.counters().refused.EIO / 1000).toBeCloseTo(0.75, 1);
  });

  it('permanently loses the writes covered by a failed sync', async () => {
    const seen = await outcomes(async (seed) => {
      const { device, open, write, sync, syncDirectory, powerLoss, read } = machine(seed);
      const file = await open('a');
      await syncDirectory();
      await write(file, 0, bytesOf('lost'));
      device.impair('fault', { kind: 'error', code: 'EIO', ratio: 1, operations: ['fdatasync'] });
      expect(await codeOf(sync(file))).toBe('EIO');
      device.heal('fault');
      await sync(file);
      powerLoss();
      return textOf(await read('a'));
    });
    expect(seen).toEqual(new Set(['""']));
  });
});

describe('a slow disk', () => {
  it('completes the calls that it has slowed when its last fault is healed', async () => {
    const { device, virtual, open, sync } = machine(1, () => ({ delayNs: 1000, error: null }));
    const file = await open('a');
    const waits: boolean[] = [];
    for (const [fault, healMs] of Object.entries({ first: 100, second: 200 })) {
      device.impair(fault, { kind: 'slow', operations: ['fdatasync'], extra: { kind: 'constant', ns: 6000 * MS } });
      virtual.schedule(healMs * MS, () => {
        waits.push(device.isWaitingForSlowCall());
        device.heal(fault);
      });
    }
    const startNs = virtual.nowNs();
    await sync(file);
    expect([waits, virtual.nowNs() - startNs]).toEqual([[true, true], 200 * MS]);
  });

  it('adds up and counts the delays of its faults for the listed operations', async () => {
    const { device, virtual, open, sync, write } = machine(1, () => ({ delayNs: 1000, error: null }));
    const file = await open('a');
    const took = async (promise: () => Promise<unknown>): Promise<number> => {
      const start = virtual.nowNs();
      await promise();
      return virtual.nowNs() - start - 1000;
    };
    device.impair('first', { kind: 'slow', operations: ['fdatasync'], extra: { kind: 'constant', ns: 80 * MS } });
    device.impair('second', { kind: 'slow', operations: ['fdatasync'], extra: { kind: 'constant', ns: 5 * MS } });
    expect(await took(() => sync(file))).toBe(85 * MS);
    expect(await took(() => write(file, 0, bytesOf('x')))).toBe(0);
    device.heal('first');
    expect(await took(() => sync(file))).toBe(5 * MS);
    device.heal('second');
    expect(await took(() => sync(file))).toBe(0);
    expect(device.counters()).toMatchObject({
      operations: 5,
      slowed: 2,
      slowedNs: 90 * MS + 2000,
      normalSyncs: 1,
      normalSyncsNs: 1000,
    });
  });
});

describe('a flipped bit', () => {
  it('is visible to reads, survives a power loss, and is reverted by a second flip', async () => {
    const { device, open, write, sync, syncDirectory, powerLoss, read } = machine(1);
    const file = await open('a');
    await syncDirectory();
    await write(file, 0, bytesOf('abc'));
    await sync(file);
    expect(device.content('a')?.length ?? null).toBe(3);
    expect(device.flipBit('a', 1, 0)).toBe(true);
    expect(textOf(await read('a'))).toBe('acc');
    powerLoss();
    expect(textOf(await read('a'))).toBe('acc');
    expect(device.flipBit('a', 1, 0)).toBe(true);
    powerLoss();
    expect(textOf(await read('a'))).toBe('abc');
    expect(device.counters().flippedBits).toBe(2);
  });

  it('is reverted everywhere, regardless of syncs in between', async () => {
    const seen = await outcomes(async (seed) => {
      const { device, open, write, sync, syncDirectory, powerLoss, read } = machine(seed);
      const file = await open('a');
      await syncDirectory();
      await write(file, 0, bytesOf('aa'));
      await sync(file);
      await write(file, 1, bytesOf('bb'));
      device.flipBit('a', 1, 0);
      if (seed % 2 === 0) {
        await sync(file);
      }
      device.flipBit('a', 1, 0);
      powerLoss();
      return textOf(await read('a'));
    });
    expect(seen).toEqual(new Set(['"aa"', '"abb"']));
  });

  it('is gone once the byte is written again', async () => {
    const { device, open, write, read } = machine(1);
    const file = await open('a');
    await write(file, 0, bytesOf('abc'));
    device.flipBit('a', 2, 7);
    await write(file, 2, bytesOf('c'));
    expect(textOf(await read('a'))).toBe('abc');
  });

  it('requires the file and offset to exist', async () => {
    const { device, open, write, makeDirectory } = machine(1);
    await makeDirectory('d');
    await write(await open('d/a'), 0, bytesOf('abc'));
    const tries = [device.flipBit('d/a', 3, 0), device.flipBit('d', 0, 0), device.flipBit('none', 0, 0)];
    expect([
      ...tries,
      device.content('d')?.length ?? null,
      device.content('none')?.length ?? null,
      device.content('d/a')?.length ?? null,
    ]).toEqual([...[false, false, false, null, null, 3]]);
    expect(device.counters().flippedBits).toBe(0);
    expect(() => device.flipBit('d/a', 0, 8)).toThrow('0 to 7');
  });
});

describe('a disk fault', () => {
  it('can be injected and healed only once', () => {
    const { device } = machine(1);
    device.impair('fault', { kind: 'full' });
    expect(() => device.impair('fault', { kind: 'full' })).toThrow('is already active');
    expect(() => device.heal('other')).toThrow('is not active');
    const ratio = { kind: 'error', code: 'EIO', ratio: 2, operations: ['write'] } as const;
    expect(() => device.impair('other', ratio)).toThrow('from 0 to 1');
  });

  it('survives a process crash and a power loss', async () => {
    for (const seed of SEEDS.slice(0, 20)) {
      const { device, open, crash, powerLoss } = machine(seed);
      device.impair('fault', { kind: 'full' });
      crash();
      expect(await codeOf(open('a'))).toBe('ENOSPC');
      powerLoss();
      expect(await codeOf(open('a'))).toBe('ENOSPC');
    }
  });

  it('is deterministic, and does not affect random draws after it is healed', async () => {
    const runScenario = async (seed: number, impaired: boolean): Promise<number[]> => {
      const { device, virtual, open, write } = machine(seed);
      const file = await open('a');
      const extra = { kind: 'uniform', minNs: 0, maxNs: MS } as const;
      if (impaired) {
        device.impair('fault', { kind: 'slow', operations: ['write'], extra });
      }
      const times: number[] = [];
      for (let i = 0; i < 20; i++) {
        if (i === 10 && impaired) {
          device.heal('fault');
        }
        const start = virtual.nowNs();
        await write(file, 0, bytesOf('x'));
        times.push(virtual.nowNs() - start);
      }
      return times;
    };
    const impaired = await runScenario(1, true);
    expect(await runScenario(1, true)).toEqual(impaired);
    expect(impaired.slice(0, 10)).not.toEqual((await runScenario(1, false)).slice(0, 10));
    expect(impaired.slice(10)).toEqual((await runScenario(1, false)).slice(10));
  });
});

it("spares the harness's files in every fault and at a crash point", async () => {
  const { open, write, sync, read, makeDirectory, device, virtual } = machine(1);
  await makeDirectory('data');
  const before = device.counters();
  const operations = ['open', 'write', 'fdatasync', 'read'] as const;
  device.impair('full', { kind: 'full' });
  device.impair('eio', { kind: 'error', code: 'EIO', ratio: 1, operations });
  device.impair('slow', { kind: 'slow', operations, extra: { kind: 'constant', ns: 3600e9 } });
  device.killAtCall(1, (call) => expect.fail(`killed at ${call}`));

  const trace = await open('data/trace.jsonl');
  await write(trace, 0, bytesOf('line'));
  await sync(trace);
  expect(textOf(await read('data/trace.jsonl'))).toBe('line');
  expect(virtual.nowNs()).toBeLessThan(1e9);
  expect(device.counters()).toEqual(before);
});
