// @module-tag slow

import { describe, expect, it } from 'vitest';
import { needsDocker } from '../../support/needs.ts';
import { earlyCut, explainCarelessRun } from './careless-run.ts';

describe.skipIf(!(await needsDocker()))('a power cut in Docker', { timeout: 240_000 }, () => {
  const explain = (style: string, nemesis: string) =>
    explainCarelessRun(`--backend docker --workload unique-ids --option style=${style} --nemesis ${nemesis}`);
  const cut = 'power:at=1:for=0.1';

  it.each([
    ['first-sync-only', earlyCut, /^A missing fsync: .* to \/data\/db /],
    ['unread-wal', cut, /^Possibly a missing fsync: .* synced has a copy/],
    ['ignored-error', 'power:at=1:for=1,disk:fault=eio:at=0:for=1.5', /^A response despite a failed fsync: /],
    // The file has all ids so far. Only for the first id is a match by chance ruled out.
    ['unsynced-contents', cut, /^(A|Possibly a) missing fsync: .* to \/data\/db /],
    // The syncs must outlast the cut. Otherwise it may lose only a write whose sync has not begun.
    [
      'unawaited-sync',
      `${cut},disk:fault=slow:delay=20s:at=0:for=3`,
      /^A response before the end of fsync: .* to \/data\/db /,
    ],
  ])('shows the mistake %s', async (style, nemesis, expected) => {
    expect((await explain(style, nemesis)).cause).toMatch(expected);
  });

  it('does not blame a debug log for a value that stayed in memory', async () => {
    expect((await explain('in-memory', cut)).cause).not.toMatch(/fsync|debug/);
  });
});
