import { describe, expect } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import type { Raft } from '../../../src/raft/index.ts';
import type { Effect, Step } from '../../../src/raft/protocol/events.ts';
import type { Message } from '../../../src/raft/protocol/messages.ts';
import { step } from '../../../src/raft/protocol/step.ts';
import type { Frame } from '../../../src/raft/transport/frames.ts';
import { at, type Nodes, names, scenario } from '../nodes.ts';
import { bytes, received } from '../rafts.ts';
import { hello, port, range } from './peers.ts';

const highest = Number.MAX_SAFE_INTEGER;

const forged: readonly Message[] = [
  { kind: 'request-vote', term: highest, lastLogIndex: highest, lastLogTerm: highest, transfer: true },
  { kind: 'prevote', term: highest, granted: false },
  {
    kind: 'install-snapshot',
    term: 1000,
    snapshot: { index: 1000, term: 1000, position: 1000, configuration: [], sessions: [] },
    offset: 0,
    data: bytes('[]'),
    last: true,
    round: 1,
  },
  { kind: 'commit', term: 1000, commitIndex: 1000 },
];

const messages = forged.map((message, index): Frame => ({ kind: 'message', number: index + 1, message }));

async function worksOn(nodes: Nodes, rafts: readonly Raft[], before: number): Promise<void> {
  expect(await rafts[0]?.broadcast(bytes('after'))).toBe(before + 1);
  await Promise.all(rafts.map((raft) => raft.read()));
  for (const raft of rafts) {
    expect((await received(raft, before + 1)).at(-1)).toBe('after');
  }
  for (const raft of rafts) {
    expect(raft.status().term).toBeLessThan(1000);
  }
  expect(nodes.notices.join('\n')).not.toContain('assert');
}

// Attacks are in authentication.test.ts.
describe('a non-member', () => {
  for (const [who, from, logId] of [
    ['a node of another cluster that knows newer members', 'x', 1],
    ['another process with the name of a member', 'n2', null],
  ] as const) {
    scenario(`as ${who} changes nothing, now or at the next start`, async (nodes) => {
      const rafts = await nodes.startAll(at(...names));
      await rafts[0]?.broadcast(bytes('before'));
      await Promise.all(rafts.map((raft) => raft.read()));
      const greeting = {
        ...hello,
        clusterId: 'raft',
        from,
        directoryId: 1,
        logId,
        boot: highest,
        configurationIndex: highest,
      };
      for (const toDirectoryId of [null, 1]) {
        await nodes.send(names, (to) => [{ ...greeting, to, toDirectoryId }, ...messages]);
      }
      await worksOn(nodes, rafts, 1);
      await nodes.stop(...names);
      await worksOn(nodes, await nodes.startAll(at(...names)), 2);
    });
  }
});

/** A protocol that also requests votes in the highest possible term. */
const implausible: Step = (state, event) => {
  const { state: next, effects } = step(state, event);
  const message: Message = { kind: 'request-vote', term: highest, lastLogIndex: 1, lastLogTerm: 1, transfer: true };
  const implausibleMessage = ['n1', 'n3'].map((to): Effect => ({ type: 'send', to, message, afterWrite: 0 }));
  return { state: next, effects: event.type === 'persisted' ? [...effects, ...implausibleMessage] : effects };
};

describe('a member', () => {
  scenario('with implausible terms is ignored', async (nodes) => {
    const peers = at(...names);
    const rafts = await Promise.all([nodes.start('n1', peers), nodes.start('n3', peers)]);
    await nodes.start('n2', peers, {}, implausible);
    await sleep(nodes.clock, 5000);
    await worksOn(nodes, rafts, 0);
    expect(nodes.notices).toContainEqual(expect.stringMatching(/^n1 .*request-vote.* n2 .*implausible/));
  });

  scenario('that was down accepts the new members, even if all that it knew are gone', async (nodes) => {
    const old = await nodes.startAll(at(...names));
    await old[0]?.broadcast(bytes('before'));
    await nodes.stop('n1');
    const late = ['n4', 'n5'];
    const added = await Promise.all(late.map((self) => nodes.start(self, at(self), { join: true })));
    await old[1]?.changeMembership(
      { voters: at('n1', 'n2', 'n3', ...late) },
      { expected: old[1].status().members, timeoutMs: 30_000 },
    );
    await added[0]?.changeMembership(
      { voters: at('n1', ...late) },
      { expected: added[0].status().members, timeoutMs: 30_000 },
    );
    await nodes.stop('n2', 'n3');
    await worksOn(nodes, [...added, await nodes.start('n1', at(...names))], 1);
  });
});

describe('a cluster whose addresses have all changed', () => {
  scenario('continues with those in `peers`, also after changes of the members', async (nodes) => {
    const rafts = await nodes.startAll(at(...names));
    await rafts[0]?.broadcast(bytes('before'));
    const fourth = await nodes.start('n4', at('n4'), { join: true });
    await rafts[0]?.changeMembership({ voters: at('n2', 'n3', 'n4') }, { expected: rafts[0].status().members });
    await fourth.read();
    await nodes.stop(...names, 'n4');
    const moved = Object.fromEntries(range(2, 4).map((number) => [`n${number}`, `m${number}:${port}`]));
    await worksOn(nodes, await nodes.startAll(moved), 1);
  });
});

describe('a member that missed the addition of the leader', () => {
  for (const [when, ownPeers, leaderPeers] of [
    ['it has moved', { n1: `m1:${port}` }, {}],
    ['the leader has moved, with outdated `peers`', {}, { n1: `old:${port}`, n4: `m4:${port}` }],
  ] as const) {
    scenario(`catches up when ${when}`, async (nodes) => {
      const rafts = await nodes.startAll(at(...names));
      await rafts[0]?.broadcast(bytes('before'));
      await nodes.stop('n1');
      await sleep(nodes.clock, 3000);
      const voters = at(...names, 'n4');
      await nodes.start('n4', voters, { join: true });
      await rafts[1]?.changeMembership({ voters }, { expected: rafts[1].status().members, timeoutMs: 30_000 });
      await sleep(nodes.clock, 1000);
      // A restart empties the send queues, from which n1 would still learn of the change.
      await nodes.stop('n2', 'n3', 'n4');
      for (const name of ['n2', 'n3']) {
        await nodes.start(name, voters);
      }
      const leader = await nodes.start('n4', { ...voters, ...leaderPeers }, { join: true });
      await sleep(nodes.clock, 3000);
      await leader.transferLeadership('n4');
      const late = await nodes.start('n1', { ...at(...names), ...ownPeers });
      await sleep(nodes.clock, 2000);
      expect(late.status().leader).toBe('n4');
      await worksOn(nodes, [late, leader], 1);
    });
  }
});
