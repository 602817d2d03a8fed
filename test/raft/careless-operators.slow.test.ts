// Mistakes of operators, on real sockets and files.

import { cpSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { type Connection, type Network, Raft, realClock, realDisk, tcpNetwork } from '../../src/raft/index.ts';
import { bytes, configs, eventually, newDirectory, node, received } from './rafts.ts';

const founders = ['n1', 'n2', 'n3'];
const kill = (raft: Raft) => raft.stop({ graceful: false });
const votersOf = (raft: Raft) => raft.status().members.flatMap(({ id, role }) => (role === 'voter' ? [id] : []));

/** Three members under the leader n1, and two nodes that wait to join. */
async function cluster() {
  const all = await configs(5);
  const addressOf = (id: string) => (all[0]!.peers as Record<string, string>)[id]!;
  const pathOf = (id: string) => all.find(({ self }) => self === id)!.path;
  const at = (...ids: string[]) => Object.fromEntries(ids.map((id) => [id, addressOf(id)]));
  const notices: string[] = [];
  const start = async (self: string) => {
    const settings = { self, peers: at(...founders, self), path: pathOf(self), join: !founders.includes(self) };
    const raft = node({ ...settings, onNotice: (_, { code }) => void notices.push(`${self} ${code}`) });
    await raft.start();
    return raft;
  };

  // While `isCut` is set, n2 finds nothing listening at the address of n1.
  const tcp = tcpNetwork();
  const link: { isCut: boolean; connection?: Connection } = { isCut: false };
  const network: Network = {
    listen: tcp.listen,
    connect: (address, events) => {
      if (!addressOf('n1').endsWith(`:${address.port}`)) {
        return tcp.connect(address, events);
      }
      link.connection = tcp.connect(link.isCut ? { ...address, port: 1 } : address, events);
      return link.connection;
    },
  };
  const n2 = new Raft(
    { self: 'n2', peers: at(...founders), path: 'n2' },
    { clock: realClock(), disk: realDisk(newDirectory()), network },
  );
  onTestFinished(() => kill(n2));

  const [n1, n3, n4] = await Promise.all([start('n1'), start('n3'), start('n4'), start('n5'), n2.start()]);
  while (n1.status().role !== 'leader') {
    await n1.transferLeadership('n1').catch(() => {});
  }
  await n2.read();
  return { n1, n2, n3, n4, start, at, addressOf, pathOf, link, notices };
}

it('a node that replays an old membership does not take it for its own change', async () => {
  const { n1, n3, n4, start, at, addressOf } = await cluster();
  await n1.addMember('n4', addressOf('n4'));
  await n3.read();
  await kill(n3);
  await Promise.all(Array.from({ length: 2000 }, () => n1.broadcast(new Uint8Array(1000))));
  await n1.changeMembership({ voters: at(...founders, 'n5') }, { expected: n1.status().members });
  await kill(n4);

  const options = { expected: n1.status().members, timeoutMs: 20_000 };
  const change = (await start('n3')).changeMembership({ voters: at(...founders, 'n4') }, options);
  await expect(change).rejects.toMatchObject({ code: 'not-caught-up', definite: true });
});

it('concurrent changes do not undo each other', async () => {
  const { n1, n2, n3, at, addressOf } = await cluster();
  const expected = n3.status().members;
  await Promise.all([n2.addMember('n4', addressOf('n4')), n3.addMember('n5', addressOf('n5'))]);
  const outdated = n3.changeMembership({ voters: at(...founders, 'n5') }, { expected });
  await expect(outdated).rejects.toMatchObject({ code: 'membership-changed', definite: true });
  expect(votersOf(n1)).toEqual([...founders, 'n4', 'n5']);
});

it('requests that have timed out are not sent when the link heals', async () => {
  const { n1, n2, n3, addressOf, link } = await cluster();
  link.isCut = true;
  link.connection?.close();
  await sleep(100);
  // This message shares its frame with requests that time out.
  const patient = n2.broadcast(bytes('patient'), 20_000);
  const hasty = [
    n2.broadcast(bytes('old'), 300),
    n2.transferLeadership('n3', 300),
    n2.removeMember('n4', { timeoutMs: 300 }),
  ];
  await Promise.all(hasty.map((request) => expect(request).rejects.toMatchObject({ code: 'timeout' })));
  await n3.addMember('n4', addressOf('n4'));
  await n3.broadcast(bytes('new'));

  link.isCut = false;
  await patient;
  await n2.broadcast(bytes('last'));
  expect(await received(n1, 3)).toEqual(['new', 'patient', 'last']);
  expect([n1.status().leader, votersOf(n1)]).toEqual(['n1', [...founders, 'n4']]);
});

it('removing the wrong node is rejected, unless it is forced', async () => {
  const { n1, n2, n3, start } = await cluster();
  await kill(n3);
  await expect(n1.removeMember('n2')).rejects.toMatchObject({ code: 'no-live-majority', definite: true });
  expect(await n2.broadcast(bytes('still available'))).toBe(1);

  const forced = n1.removeMember('n2', { force: true, timeoutMs: 20_000 });
  await eventually(() => n1.status().change?.stage === 'joint');
  await start('n3');
  await forced;
  expect(votersOf(n1)).toEqual(['n1', 'n3']);
});

it('a follower on an earlier copy of its directory is reported, and gets its entries again', async () => {
  const { n1, n3, start, pathOf, notices } = await cluster();
  await sleep(500);
  const copy = newDirectory();
  cpSync(pathOf('n3'), copy, { recursive: true, filter: (path) => !path.includes('lock') });
  await n1.broadcast(bytes('lost'));
  await eventually(() => n1.status().followers?.every(({ lag }) => lag === 0) === true);
  await kill(n3);
  rmSync(pathOf('n3'), { recursive: true });
  cpSync(copy, pathOf('n3'), { recursive: true });

  expect(await received(await start('n3'), 1)).toEqual(['lost']);
  expect(notices.filter((notice) => notice.endsWith('rolled-back'))).toEqual(['n1 member-rolled-back']);
});
