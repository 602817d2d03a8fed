import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { filled, machine } from './disk-machine.ts';

describe('a power loss', () => {
  it('keeps synced data and any subset of unsynced sectors', async () => {
    const sector = fc.record({
      at: fc.nat(5000),
      length: fc.integer({ min: 1, max: 3000 }),
      sync: fc.boolean(),
    });
    await fc.assert(
      fc.asyncProperty(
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
