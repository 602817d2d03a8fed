import { describe, expect, it } from 'vitest';
import type { StoredLostWrite } from '../../../src/controller/store/lost-writes.ts';
import { type Operation, pairOperations } from '../../../src/history/operation.ts';
import { chooseFocus } from '../../../src/report/explanation/focus.ts';
import { findMissingSync } from '../../../src/report/explanation/missing-sync.ts';
import { earlyCut, explainCarelessRun } from './careless-run.ts';

describe('the evidence for a missing sync', () => {
  const lostWrite: StoredLostWrite = {
    ...{ node: 'n1', path: '/data/db', timeNs: 1.5e9, cutNs: 5e9, bytes: 9 },
    ...{ words: ['k', '7'], numberCount: 1, isText: true, isSyncing: false, isReadBack: true },
  };

  /** n1 adds 7 from 1 to 2 s. A read returns `firstRead` at 4 s, and another nothing at 7 s. */
  function causeOf(changes: Partial<StoredLostWrite>[], { nodes = ['n1'], firstRead = [7], key = 'k' } = {}) {
    const calls = [
      ['add', 1, 7],
      ['read', 3, firstRead],
      ['read', 6, []],
    ] as const;
    const history = calls.flatMap(([f, second, value], at): Operation[] => {
      const call = { process: 0, node: 'n1', f, key, value };
      return [
        { ...call, index: 2 * at, type: 'invoke', time: second * 1e9 },
        { ...call, index: 2 * at + 1, type: 'ok', time: (second + 1) * 1e9 },
      ];
    });
    const pairs = pairOperations(history);
    const anomaly = { kind: 'lost', sentence: '', operations: [0, 1, 3, 5], details: { element: 7, key } };
    const focus = chooseFocus(anomaly, history, pairs);
    const lost = changes.map((change) => ({ ...lostWrite, ...change }));
    return findMissingSync(lost, { focus, pairs, spec: { nodes, backend: 'sim' } })?.cause.text;
  }
  const nodes = ['n1', 'n2', 'n3'];

  it.each([
    ['the only node lost the value', causeOf([{}])],
    [
      'all replicas lost it',
      causeOf(
        nodes.map((node) => ({ node })),
        { nodes },
      ),
    ],
    ['another file was synced only after the response', causeOf([{ nextSyncNs: 3e9 }])],
    ['the key tells the value from other numbers', causeOf([{ numberCount: 2 }])],
    ['the database lost it', causeOf([{ node: 'db' }], { nodes })],
  ])('is conclusive if %s', (_, cause) => {
    expect(cause).toMatch(/^A missing fsync: n1 acknowledged .*add k 7.* at 2.000 s.*\/data\/db at 1.500 s/);
  });

  it.each([
    ['the data is binary', causeOf([{ words: [], isText: false }])],
    ['the value may be of another key', causeOf([{ words: ['j', '7'] }])],
    ['a short number is among other numbers', causeOf([{ words: ['7'], numberCount: 2 }], { key: '' })],
    ['another file was synced just before the response', causeOf([{ nextSyncNs: 1.8e9 }])],
    ['the file may be a log', causeOf([{ isReadBack: null }])],
    ['a write-ahead log may have the value', causeOf([{ otherSyncNs: 1.2e9 }])],
    ['other replicas may have it', causeOf([{}], { nodes })],
    ['the write came after the response', causeOf([{ timeNs: 3e9 }])],
  ])('is in doubt if %s', (_, cause) => {
    expect(cause).toMatch(/^Possibly .* does not show whether/);
  });

  it.each([
    ['the node never reads the file', causeOf([{ isReadBack: false }])],
    ['the write has another value', causeOf([{ words: ['k', '6'] }])],
    ['the write came before the request', causeOf([{ timeNs: 0.5e9 }])],
    ['the value was read after the cut', causeOf([{ cutNs: 2.5e9 }])],
    ['the cut came after the anomaly', causeOf([{ cutNs: 8e9 }])],
    ['only one follower lost the value', causeOf([{ node: 'n2' }], { nodes })],
    ['a failover had dropped it before the cut', causeOf([{}], { nodes, firstRead: [] })],
  ])('is lacking if %s', (_, cause) => {
    expect(cause).toBeUndefined();
  });

  it('tells whether a sync failed before or after the response', () => {
    expect(causeOf([{ failedSyncNs: 1.8e9 }])).toMatch(/^A response despite a failed fsync: .* failed at 1.800 s/);
    expect(causeOf([{ failedSyncNs: 3e9 }])).toMatch(/^A response before the end of fsync: .* failed at 3.000 s/);
  });
});

describe('a simulated power cut', { tags: 'integration' }, () => {
  const explain = (style: string, workload: string, nemesis: string, seed = 1) =>
    explainCarelessRun(
      `--backend sim --recovery-timeout 3 --option style=${style} --workload ${workload} --nemesis ${nemesis}`,
      seed,
    );
  const cuts = 'power:every=0.7:for=0.1';
  const slow = { tags: 'slow' };

  it('is named as the fault, although another was active at the acknowledgement', async () => {
    const { cause, output } = await explain('no-sync', 'set', `clock:at=0:for=3,${cuts}`);
    expect(cause).toMatch(/^A missing fsync: .*add k.* to \/data\/db /);
    expect(/faults: +at .*\n.*/.exec(output)?.[0]).toMatch(/power.*\n.*clock/);
  });

  // What a run can prove depends on where its cuts fall, and so on the seed.
  it.each([
    ['no-sync', 'set', 2, cuts, /^A missing fsync: .*add k.* to \/data\/db /],
    ['no-sync', 'register', 3, cuts, /^A missing fsync: .*write .* to \/data\/db /],
    ['no-sync', 'unique-ids', 2, cuts, /^A missing fsync: .*generate.* to \/data\/db /],
    ['no-sync', 'counter', 2, cuts, /^Possibly a missing fsync: .*add .* to \/data\/db /],
    ['no-sync', 'queue', 2, cuts, /missing fsync: .*queue.* to \/data\/db /],
    ['no-sync', 'append', 2, cuts, /missing fsync: .*append.* to \/data\/db /],
    ['unread-wal', 'set', 2, cuts, /^Possibly a missing fsync: .* synced has a copy/],
    [
      'ignored-error',
      'set',
      2,
      'power:at=2:for=0.1,disk:fault=eio:at=0:for=1.5',
      /^A response despite a failed fsync: /,
    ],
    ['unsynced-contents', 'set', 2, cuts, /^A missing fsync: .* to \/data\/db /],
    ['unsynced-rename', 'set', 2, cuts, /^A missing fsync of a directory: .*directory \/data .*rename/],
    ['unsynced-creation', 'set', 2, cuts, /missing fsync of a directory: .*directory \/data .*creation/],
    ['unawaited-sync', 'set', 5, `${cuts},disk:fault=slow:at=0:for=3`, /^A response before the end of fsync: /],
  ])('shows the mistake %s in the workload %s', slow, async (style, workload, seed, nemesis, expected) => {
    const { cause, output } = await explain(style, workload, nemesis, seed);
    expect(cause).toMatch(expected);
    expect(/none was active/i.test(output)).toBe(false);
  });

  it('is drawn before the restart, and named as the fault, if it is the final one', slow, async () => {
    const { rows, output } = await explain('first-sync-only', 'set', earlyCut);
    expect(rows.map(({ text }) => text).join('\n')).toMatch(/final power cut.*\nA missing fsync.*\n.*restart\nn1 /);
    expect(/faults: +the final power cut/.test(output)).toBe(true);
    expect(/none was active/i.test(output)).toBe(false);
  });

  it('does not blame a debug log for a value that stayed in memory', slow, async () => {
    expect((await explain('in-memory', 'set', cuts)).cause).not.toMatch(/fsync|debug/);
  });
});
