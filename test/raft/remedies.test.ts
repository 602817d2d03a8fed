// An operator may follow a remedy on every node, because all of them may report the same problem.
// That must never lose data.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { replacementRemedy } from '../../src/raft/errors.ts';
import { type Raft, recoverCluster } from '../../src/raft/index.ts';
import { at, type Nodes, names, scenario } from './nodes.ts';
import { bytes, received } from './rafts.ts';

const root = join(import.meta.dirname, '../..');
const risky =
  /\b(wipe|erase|delete|discard|clear|reset|overwrite|remove|replace|skip|rejoin|free up|be deleted|restore (it|them|the file)|(empty|new|fresh) (data )?(directory|database))\b/i;

/** The texts with a risky word, and why each is safe on every node. */
const reviewed = {
  'If the other nodes still commit writes, replace': 'the scenarios below',
  'Start it with `join`, a new name and a new directory': 'it follows a read, so the cluster works',
  'Free up disk space outside the data directory': 'no file of the node goes',
  'Skip a message only if no node can apply it': 'the message has had no effect',
  'or `recoverCluster` to restore it for the first node': 'it writes only to an empty directory',
  'Only the snapshots of a state machine can replace messages': 'it is no advice',
};

it('every text that could advise giving up data has been reviewed', () => {
  const library = readdirSync(join(root, 'src/raft'), { recursive: true }).map((file) => `raft/${file}`);
  const texts = [...library, 'base/ports/disk.ts']
    .filter((file) => file.endsWith('.ts'))
    .map((file) => readFileSync(join(root, 'src', file), 'utf8').replace(/^\s*(\/\/|\/?\*).*$/gm, ''))
    .flatMap((code) => code.match(/(['"`])(\\.|(?!\1).)*\1/g) ?? [])
    .filter((text) => text.includes(' ') && risky.test(text));
  const known = Object.keys(reviewed);
  expect(new Set(texts.map((text) => known.find((part) => text.includes(part)) ?? text))).toEqual(new Set(known));
});

async function startWithMessage(nodes: Nodes): Promise<Raft[]> {
  const rafts = await nodes.startAll(at(...names));
  await rafts[0]!.broadcast(bytes('precious'));
  await Promise.all(rafts.map((raft) => raft.read()));
  return rafts;
}

scenario('a rejected node gets the whole remedy from its peer', async (nodes) => {
  await startWithMessage(nodes);
  await nodes.stop('n3');
  await nodes.start('n3', at(...names), { path: 'other' });
  await sleep(nodes.clock, 3000);
  const notice = nodes.notices.find((text) => text.startsWith('n3 was rejected'));
  expect(notice).toContain(JSON.stringify(replacementRemedy('n3')).slice(1));
});

scenario('replacing every node in turn loses nothing', async (nodes) => {
  const rafts = await startWithMessage(nodes);
  for (const old of names) {
    await nodes.stop(old);
    await sleep(nodes.clock, 3000);
    const self = `${old}b`;
    const member = rafts.at(-1)!;
    const peers = at(self, member.status().self);
    rafts.push(await nodes.start(self, peers, { join: true }));
    await member.addMember(self, peers[self]!);
    await member.removeMember(old);
  }
  expect(await received(rafts.at(-1)!, 1)).toEqual(['precious']);
});

scenario('replacing all nodes at once begins no empty cluster, and a kept directory recovers', async (nodes) => {
  await startWithMessage(nodes);
  await nodes.stop(...names);
  const peers = at('n4', 'n5', 'n6');
  const [n4] = await Promise.all(Object.keys(peers).map((self) => nodes.start(self, peers, { join: true })));
  await expect(n4!.addMember('n5', peers['n5']!)).rejects.toMatchObject({ code: 'no-leader' });

  const host = nodes.world.host('n1');
  await recoverCluster({ from: 'data', path: 'new', self: 'n1', address: at('n1')['n1']! }, host.start());
  host.crash();
  expect(await received(await nodes.start('n1', at('n1'), { path: 'new' }), 1)).toEqual(['precious']);
});
