import { describe } from 'vitest';
import { ResourceMonitor } from '../../../src/node/monitors/resource-monitor.ts';
import { raftSettings } from '../../../src/node/options.ts';
import { segmentNameOf } from '../../../src/raft/storage/segments.ts';
import { snapshotFileName } from '../../../src/raft/storage/snapshot-files.ts';
import { pairsFor } from '../../raft-rules/monitors/pairs.ts';
import { type Change, leader, messageEntry, snapshotAt, stepsOf } from '../../raft-rules/monitors/steps.ts';

/** The unapplied bytes allow two messages. Each snapshot on the disk has 50 bytes. */
const limits = { maxUnappliedBytes: 512, segmentBytes: 100, catchUpBytes: 100 };

const pair = pairsFor((report) => (initial: Change = {}) => {
  let files: readonly string[] = [];
  const disk = { names: () => files, content: () => new Uint8Array(50) };
  const monitor = new ResourceMonitor({ ...raftSettings({}), limits }, disk, report);
  const step = stepsOf(monitor, { ...initial, config: { keptEntries: 100, ...initial.config } });
  /** Stores a snapshot of the node's own, after which its disk has these files. */
  const store = (index: number, names: readonly string[] = []) => {
    files = names;
    step({}, { type: 'snapshot-stored', origin: 'local', snapshot: snapshotAt(index) });
  };
  return { monitor, step, store };
});

const delivered = (position: number) => ({ position, sessions: [] });
const segments = (...numbers: readonly number[]) => numbers.map(segmentNameOf);

describe('backpressure', () => {
  pair(
    'accepts a message as leader, although its backlog of 3 unapplied messages exceeds its limit',
    {
      wrong: { applied: 1, entry: messageEntry(1) },
      allowed: [
        { applied: 2, entry: messageEntry(1) },
        { applied: 1, entry: 2 },
      ],
    },
    (start, { applied, entry }) => {
      const { monitor, step } = start({ role: leader(), applied: delivered(4) });
      monitor.onApplied(applied);
      step({ log: [1, 2, entry] });
    },
  );
  pair(
    'has 3 messages to apply, and has taken 10 entries beyond its limit',
    { wrong: 10, allowed: [9] },
    (start, count) => {
      const config = { maxEntriesPerMessage: 1, maxInflightMessages: 1 };
      const { monitor, step } = start({ log: [], applied: delivered(4), config });
      monitor.onApplied(1);
      step({ log: Array(count).fill(2) });
    },
  );
  pair(
    'accepts a message as leader, although 101 bytes wait for a majority or its disk, which is over its limit',
    { wrong: 101, allowed: [100] },
    (start, bytes) => {
      const log = [1, messageEntry(bytes)];
      start({ role: leader(), log, config: { maxUncommittedBytes: 100 } }).step({ log: [...log, messageEntry(1)] });
    },
  );
  // The limit is twice `snapshotBytes` plus four times `maxUnappliedBytes`.
  pair(
    'accepts a message as leader, although 2249 bytes wait for its snapshot',
    { wrong: 2249, allowed: [2248] },
    (start, bytes) => {
      const log = [1, messageEntry(bytes)];
      const { monitor, step } = start({ role: leader(), log });
      monitor.onConfigured({ snapshotEvery: 100, snapshotBytes: 100, keptEntries: 0 });
      monitor.onSnapshot();
      step({ commitIndex: 2 });
      step({ log: [...log, messageEntry(1)] });
    },
  );
});

describe('memory', () => {
  pair(
    'applies message 5 without the snapshot that was due at 2',
    {
      wrong: { commitIndex: 2, position: 5 },
      allowed: [
        { commitIndex: 2, position: 4 },
        { commitIndex: 1, position: 5 },
      ],
    },
    (start, { commitIndex, position }) => {
      const { monitor, step } = start();
      monitor.onConfigured({ snapshotEvery: 2, keptEntries: 0 });
      monitor.onApplied(1);
      step({ commitIndex, applied: delivered(2) });
      monitor.onApplied(position);
    },
  );
  pair(
    'keeps 11 bytes in memory that its snapshot covers, although keptBytes is 10',
    { wrong: 11, allowed: [10] },
    (start, bytes) => start({ log: [1, messageEntry(bytes)], config: { keptBytes: 10 } }).store(2),
  );
  pair(
    'keeps 2 entries in memory that its snapshot covers, although keptEntries is 1',
    { wrong: 2, allowed: [1] },
    (start, index) => start({ config: { keptEntries: 1 } }).store(index),
  );
});

describe('the disk', () => {
  const log = [2, 2, 2, 2];

  pair(
    'keeps the snapshot at entry 1 on disk, although it has three newer ones',
    { wrong: [1, 2, 3, 4], allowed: [[1, 2, 4]] },
    (start, indexes) => start({ log }).store(4, indexes.map(snapshotFileName)),
  );
  pair(
    'keeps log segment 1 on disk, although no node needs an entry before 3',
    {
      wrong: { match: 3, first: 1 },
      allowed: [
        { match: 2, first: 1 },
        { match: 3, first: 2 },
      ],
    },
    (start, { match, first }) => {
      const { step, store } = start();
      store(2, segments(1, 2, 3));
      step({ log, role: leader({ n2: { match }, n3: { match: 4 } }) });
      store(4, segments(first, 3));
    },
  );
  // A follower needs the whole log, which may take `catchUpBytes` plus twice the snapshot's size.
  pair(
    'keeps 3 log segments that its snapshot covers, which is over its limit',
    { wrong: [1, 2, 3, 4, 5], allowed: [[2, 3, 4, 5]] },
    (start, numbers) => {
      const { step, store } = start({ role: leader() });
      store(2, segments(...numbers));
      step({ log });
      store(4, segments(...numbers));
    },
  );
});
