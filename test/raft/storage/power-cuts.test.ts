// @module-tag integration

import { describe, expect, it } from 'vitest';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { DurableState } from '../../../src/raft/protocol/state.ts';
import { scaled } from '../../support/scale.ts';
import { type DiskChange, PlainDisk } from './plain-disk.ts';
import { type Cut, type CutSettings, PowerCuts } from './power-cuts.ts';
import { appending, bytes, message, type StorageIncarnation, textOf } from './storage-incarnation.ts';
import { incarnationOn, Script } from './storage-script.ts';

const incarnations = scaled(1, 3);
const settings: CutSettings = { allSubsetsOf: scaled(5, 8), drawnSubsets: scaled(40) };
/** Every nth power failure is followed by another one during recovery. */
const cutAgainEvery = 100;
const whileStarting: CutSettings = { allSubsetsOf: 3, drawnSubsets: 8 };

describe('a power failure at any moment', () => {
  it.each(Array.from({ length: incarnations }, (_, at) => at + 1))(
    'loses nothing that was reported durable, and finds only what was written, run %i',
    async (seed) => {
      const random = seededRandom(seed);
      const moments: { readonly change: DiskChange; readonly possible: ReadonlySet<string> }[] = [];
      const script: Script = new Script(random, (change) => moments.push({ change, possible: script.possible() }));
      await script.run(scaled(15, 40));

      const cuts = new PowerCuts();
      let count = 0;
      for (const [at, { change, possible }] of moments.entries()) {
        cuts.add(change);
        for (const cut of cuts.cuts(random, settings)) {
          count += 1;
          const where = `seed ${seed}, change ${at} (${change.kind}), ${cut.kept}`;
          if (count % cutAgainEvery !== 0) {
            await startAfter(cut, possible, where);
          } else {
            count += await startAndCut(cut, possible, where, random);
          }
        }
      }
      console.info(`power cuts, seed ${seed}: ${count} at ${moments.length} changes of the disk`);
    },
  );
});

/**
 * Recovers after a power failure. The state must be a permitted one, with its newest snapshot
 * intact.
 */
async function startAfter(
  cut: Cut,
  possible: ReadonlySet<string>,
  where: string,
  changed?: (change: DiskChange) => void,
): Promise<{ readonly incarnation: StorageIncarnation; readonly found: DurableState }> {
  const incarnation = incarnationOn(new PlainDisk(cut.files, changed));
  const { durable: found } = await incarnation.open().catch((error) => {
    throw new Error(`${where}: ${error.message}`);
  });
  if (!possible.has(textOf(found))) {
    expect.unreachable(`${where}: found ${textOf(found)}, possible: ${[...possible].join('\n')}`);
  }
  if (found.snapshot !== null) {
    const { index } = found.snapshot;
    const data = (await incarnation.readAll(index, 500)) ?? [];
    if (Buffer.compare(Uint8Array.from(data), bytes(data.length, index)) !== 0) {
      expect.unreachable(`${where}: data`);
    }
  }
  return { incarnation, found };
}

/** Starts, writes once, and starts after every cut in between. Returns how many cuts that were. */
async function startAndCut(cut: Cut, possible: ReadonlySet<string>, where: string, random: Random): Promise<number> {
  const again = new PowerCuts(cut.files);
  const moments: { readonly change: DiskChange; readonly writes: 0 | 1; readonly durable: boolean }[] = [];
  let [writes, durable]: [0 | 1, boolean] = [0, false];
  const record = (change: DiskChange): void => void moments.push({ change, writes, durable });
  const { incarnation, found } = await startAfter(cut, possible, where, record);
  writes = 1;
  const entry = message(found.term, 'written after the cut');
  await incarnation.commit(appending(1, entry));
  durable = true;
  await incarnation.close();

  const before = textOf(found);
  const after = textOf({ ...found, votedFor: 'a', entries: [...found.entries, entry] });
  let count = 0;
  for (const moment of moments) {
    again.add(moment.change);
    for (const second of again.cuts(random, whileStarting)) {
      count += 1;
      const states = new Set([...(moment.durable ? [] : [before]), ...(moment.writes === 1 ? [after] : [])]);
      await startAfter(second, states, `${where}, and then ${second.kept}`);
    }
  }
  return count;
}
