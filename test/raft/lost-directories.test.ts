// @module-tag slow

import { cpSync, rmSync } from 'node:fs';
import { basename } from 'node:path';
import { expect, it } from 'vitest';
import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { bytes, configs, eventually, received, started } from './rafts.ts';

interface Cluster {
  readonly all: readonly RaftConfig[];
  readonly notices: Readonly<Record<string, string[]>>;
}

async function cluster(): Promise<Cluster> {
  const notices: Record<string, string[]> = { n1: [], n2: [], n3: [] };
  const all = await configs(3, (index) => ({
    onNotice: (description) => void notices[`n${index + 1}`]?.push(description),
  }));
  return { all, notices };
}

function stopAll(rafts: readonly (Raft | undefined)[]): Promise<unknown> {
  return Promise.all(rafts.map((raft) => raft?.stop({ graceful: false })));
}

const lost = /a different data directory than before\. .* a new name .* in docs\/raft\/operations\.md/;

it('a member that has lost its directory cannot make the cluster lose acknowledged messages', async () => {
  const { all, notices } = await cluster();
  const [n1, n2, n3] = (await started(all)) as [Raft, Raft, Raft];
  await n1.broadcast(bytes('to all three'));
  await eventually(() => n3.status().position === 1);
  await n3.stop();
  await n1.broadcast(bytes('to n1 and n2'));
  await stopAll([n1, n2]);
  rmSync(all[1]?.path ?? '', { recursive: true });

  // These two are a majority, and neither has the second message.
  const [wiped, late] = (await started(all.slice(1))) as [Raft, Raft];
  await expect(late.broadcast(bytes('in its place'), { timeoutMs: 2000 })).rejects.toMatchObject({ code: 'no-leader' });
  expect(notices['n3']?.join('\n')).toMatch(lost);
  expect(notices['n2']?.join('\n')).toMatch(lost);

  const [back] = (await started(all.slice(0, 1))) as [Raft];
  expect(await back.broadcast(bytes('the third'))).toBe(3);
  for (const raft of [back, late]) {
    expect(await received(raft, 3)).toEqual(['to all three', 'to n1 and n2', 'the third']);
  }
  expect(wiped.status()).toMatchObject({ position: 0, lastIndex: 0 });
});

it('a directory of another cluster with the same names changes neither cluster', async () => {
  const ours = await cluster();
  const theirs = await cluster();
  const clusters = [];
  for (const [{ all }, text] of [
    [ours, 'ours'],
    [theirs, 'theirs'],
  ] as const) {
    const rafts = await started(all);
    for (const count of [1, 2]) {
      await rafts[0]?.broadcast(bytes(`${text} ${count}`));
    }
    await Promise.all(rafts.map((raft) => raft.read()));
    clusters.push(rafts);
  }
  await stopAll(clusters.flat());
  const [, , mixedUp] = ours.all as [RaftConfig, RaftConfig, RaftConfig];
  rmSync(mixedUp.path, { recursive: true });
  cpSync(theirs.all[2]?.path ?? '', mixedUp.path, {
    recursive: true,
    filter: (name) => !basename(name).startsWith('lock-'),
  });
  const [n1, , n3] = (await started(ours.all)) as [Raft, Raft, Raft];
  expect(await n1.broadcast(bytes('ours 3'))).toBe(3);
  await eventually(() =>
    [ours.notices['n1'], ours.notices['n3']].every((reported) => lost.test(reported?.join('\n') ?? '')),
  );
  expect(n3.status()).toMatchObject({ leader: null });
  await n3.stop();
  const [home] = (await started([{ ...theirs.all[2]!, path: mixedUp.path }, ...theirs.all.slice(0, 2)])) as [Raft];
  await home.read();
  expect(await received(home, 2)).toEqual(['theirs 1', 'theirs 2']);
});
