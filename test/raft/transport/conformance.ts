import * as fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { type Clock, sleep, toPromise } from '../../../src/base/ports/clock.ts';
import type { Message, NodeId } from '../../../src/raft/protocol/messages.ts';
import type { Peer, Transport } from '../../../src/raft/transport/transport.ts';
import { message } from '../messages.ts';

export interface TransportSubject {
  readonly clock: Clock;
  /** The addresses of four nodes. */
  readonly addresses: readonly string[];
  /** The messages that arrive unaltered: all by default. */
  readonly messages?: fc.Arbitrary<Message>;
  /** A transport that is not started. The ids are a, b, c and x. */
  make(settings: MemberSettings): Transport;
  run<T>(scenario: Promise<T>): Promise<T>;
  dispose(): void;
}

export interface MemberSettings {
  readonly clusterId: string;
  readonly id: NodeId;
  readonly boot: number;
  readonly address: string;
}

/** A started transport and the events that it has reported. */
interface Member extends Peer {
  readonly transport: Transport;
  readonly received: { readonly from: NodeId; readonly message: Message; readonly id: string }[];
  readonly sent: string[];
  readonly dropped: string[];
  readonly noticed: string[];
}

/** The conformance tests for a transport, including which nodes it accepts. */
export function transportConformance(name: string, make: () => TransportSubject | Promise<TransportSubject>): void {
  let dispose = (): void => {};
  const scenario = (title: string, body: (cluster: Cluster) => Promise<void>): void => {
    it(title, async () => {
      const subject = await make();
      const cluster = new Cluster(subject);
      dispose = () => {
        cluster.stop();
        subject.dispose();
      };
      await subject.run(body(cluster));
      for (const { received } of cluster.members) {
        const ids = received.map(({ id }) => id);
        expect(ids).toEqual([...new Set(ids)]);
      }
    });
  };

  describe(`${name} as a transport`, () => {
    afterEach(() => dispose());

    scenario('carries messages of every kind both ways, unaltered, with the same id on both sides', async (cluster) => {
      const { a, b } = await cluster.pair();
      const args = await fc.sample(cluster.messages, { numRuns: 300, seed: 1 });
      for (const [from, to] of [[a, b] as const, [b, a] as const]) {
        const before = { sent: from.sent.length, received: to.received.length };
        for (const word of args) {
          from.transport.send(to.id, word);
        }
        await cluster.until(() => to.received.length === before.received + args.length);
        const received = to.received.slice(before.received);
        const byId = new Map(received.map((item) => [item.id, item]));
        const names = from.sent.slice(before.sent);
        expect(names.map((id) => byId.get(id)?.message)).toEqual(args);
        expect(new Set(received.map((item) => item.from))).toEqual(new Set([from.id]));
      }
      expect([a.dropped, b.dropped, a.noticed, b.noticed]).toEqual([[], [], [], []]);
    });

    scenario('never delivers synchronously', async (cluster) => {
      const { a, b } = await cluster.pair();
      const before = b.received.length;
      a.transport.send('b', word(1));
      expect(b.received).toHaveLength(before);
      await cluster.until(() => b.received.length > before);
    });

    scenario('drops messages to unknown nodes', async (cluster) => {
      const { a } = await cluster.pair();
      const { length } = a.sent;
      a.transport.send('c', word(1));
      expect([a.sent.length, a.dropped]).toEqual([length, [`a.1.${length + 1}`]]);
    });

    scenario('binds its address exclusively', async (cluster) => {
      const { a } = await cluster.pair();
      await expect(cluster.start('x', { address: a.address })).rejects.toMatchObject({ code: 'EADDRINUSE' });
    });

    scenario('rejects an unknown node, with one notice', async (cluster) => {
      const { b } = await cluster.pair();
      const x = await cluster.start('x');
      x.transport.setPeers([b], 0);
      await cluster.knock(x, b, /^rejected connection: x is not a cluster member$/);
      b.transport.send('x', word(1));
      expect(b.dropped).toHaveLength(1);
    });

    scenario('rejects a node of another cluster', async (cluster) => {
      const { b } = await cluster.pair();
      const x = await cluster.start('x', { clusterId: 'elsewhere' });
      x.transport.setPeers([b], 9);
      await cluster.knock(x, b, /^rejected connection: the peer belongs to another cluster, elsewhere$/);
    });

    scenario('rejects a connection meant for another node', async (cluster) => {
      const { a, b } = await cluster.pair();
      a.transport.setPeers([{ id: 'c', address: b.address }], 0);
      // With TLS, the connecting node detects the mismatch first.
      await cluster.knock(
        a,
        { ...b, id: 'c' },
        /^rejected connection: a is trying to reach c$|^closed its connection to c .* was issued to b$/,
      );
    });

    scenario('accepts a node that knows a newer configuration, and can reply to it', async (cluster) => {
      const { a, b } = await cluster.pair();
      b.transport.setPeers([a], 3);
      const x = await cluster.start('x');
      x.transport.setPeers([b], 4);
      await cluster.meet(x, b);
      await cluster.meet(b, x);
      expect(b.noticed).toEqual([]);
    });

    scenario(
      'accepts that node until it learns the configuration, in which that node is not a peer',
      async (cluster) => {
        const { a, b } = await cluster.pair();
        const x = await cluster.start('x');
        x.transport.setPeers([b], 4);
        await cluster.meet(x, b);
        b.transport.setPeers([a], 3);
        await cluster.meet(x, b);
        b.transport.setPeers([a], 4);
        await cluster.knock(x, b, /^rejected connection: x is not a cluster member$/);
        const { length } = b.dropped;
        b.transport.send('x', word(1));
        expect(b.dropped).toHaveLength(length + 1);
      },
    );

    scenario('keeps accepting that node if it is a peer in that configuration', async (cluster) => {
      const { a, b } = await cluster.pair();
      const x = await cluster.start('x');
      x.transport.setPeers([b], 4);
      await cluster.meet(x, b);
      b.transport.setPeers([a, x], 4);
      await cluster.meet(x, b);
      await cluster.meet(b, x);
    });

    scenario('lets a joining node communicate with the node that adds it', async (cluster) => {
      const { a, b } = await cluster.pair();
      const x = await cluster.start('x');
      a.transport.setPeers([b, x], 1);
      await cluster.meet(a, x);
      await cluster.meet(x, a);
      x.transport.setPeers([a, b], 1);
      await cluster.meet(x, b);
      b.transport.setPeers([a, x], 1);
      await cluster.meet(b, x);
    });

    scenario('rejects a removed peer until it is added again', async (cluster) => {
      const { a, b } = await cluster.pair();
      b.transport.setPeers([], 1);
      await cluster.knock(a, b, /^rejected connection: a (is not a cluster member|was removed from the cluster)$/);
      b.transport.send('a', word(1));
      expect(b.dropped).toHaveLength(1);
      b.transport.setPeers([a], 2);
      await cluster.meet(a, b);
      await cluster.meet(b, a);
    });

    scenario('follows a peer to another address', async (cluster) => {
      const { a, b } = await cluster.pair();
      b.transport.stop();
      const moved = await cluster.start('b', { boot: 2, address: cluster.freeAddress() });
      moved.transport.setPeers([a], 1);
      a.transport.setPeers([moved], 1);
      await cluster.meet(a, moved);
      await cluster.meet(moved, a);
    });

    scenario('accepts a new incarnation of a node, and then rejects the previous one', async (cluster) => {
      const { a, b } = await cluster.pair();
      a.transport.stop();
      const again = await cluster.start('a', { boot: 2, address: a.address });
      again.transport.setPeers([b], 0);
      await cluster.meet(again, b);
      await cluster.meet(b, again);
      expect(b.received.at(-1)?.id).toMatch(/^a\.2\./);
      const before = await cluster.start('a', { boot: 1, address: cluster.freeAddress() });
      before.transport.setPeers([b], 0);
      await cluster.knock(before, b, /^rejected connection: stale incarnation of a$/);
    });

    scenario('is silent once it is stopped', async (cluster) => {
      const { a, b } = await cluster.pair();
      const received = [a.received.length, b.received.length];
      a.transport.send('b', word(1));
      b.transport.send('a', word(2));
      b.transport.stop();
      b.transport.stop();
      b.transport.send('a', word(3));
      a.transport.send('b', word(4));
      await cluster.settle();
      expect(b.received).toHaveLength(received[1]!);
      expect(a.received.length).toBeLessThanOrEqual(received[0]! + 1);
      expect(b.dropped).toEqual([b.dropped.at(-1)]);
    });
  });
}

const word = (term: number): Message => ({ kind: 'timeout-now', term });

class Cluster {
  readonly members: Member[] = [];
  readonly messages: fc.Arbitrary<Message>;
  readonly #subject: TransportSubject;
  #addressesTaken = 0;

  constructor(subject: TransportSubject) {
    this.messages = subject.messages ?? message;
    this.#subject = subject;
  }

  freeAddress(): string {
    const address = this.#subject.addresses[this.#addressesTaken++];
    if (address === undefined) {
      throw new Error('a scenario has more nodes than addresses');
    }
    return address;
  }

  async start(id: NodeId, settings: Partial<MemberSettings> = {}): Promise<Member> {
    const { clusterId = 'cluster', boot = 1, address = this.freeAddress() } = settings;
    const transport = this.#subject.make({ clusterId, id, boot, address });
    const member: Member = { id, address, transport, received: [], sent: [], dropped: [], noticed: [] };
    this.members.push(member);
    const events = {
      onReceived: (from: NodeId, description: Message, name: string) =>
        void member.received.push({ from, message: description, id: name }),
      onSent: (_to: NodeId, _message: Message, name: string) => void member.sent.push(name),
      onDropped: (_to: NodeId, _message: Message, name: string) => void member.dropped.push(name),
      onNotice: (description: string) => void member.noticed.push(description),
    };
    await toPromise<void>(this.#subject.clock, (done) => transport.start(events, done));
    return member;
  }

  /** Two peers that hear each other. */
  async pair(): Promise<{ a: Member; b: Member }> {
    const a = await this.start('a');
    const b = await this.start('b');
    a.transport.setPeers([b], 0);
    b.transport.setPeers([a], 0);
    await this.meet(a, b);
    await this.meet(b, a);
    a.dropped.length = 0;
    b.dropped.length = 0;
    return { a, b };
  }

  /**
   * Sends until something arrives: a connection may have to be made, and what is sent before may
   * get lost.
   */
  async meet(from: Member, to: Member): Promise<void> {
    const { length } = to.received;
    const received = (): boolean => to.received.slice(length).some((item) => item.from === from.id);
    while (!received()) {
      from.transport.send(to.id, word(0));
      await sleep(this.#subject.clock, 10);
    }
    await this.settle();
  }

  /** Sends until it is rejected, and some more: nothing is heard, and it is noticed once. */
  async knock(from: Member, to: Member, notice: RegExp): Promise<void> {
    const { length } = to.received;
    const reported = (): string[] => [...to.noticed, ...from.noticed].filter((description) => notice.test(description));
    while (reported().length === 0) {
      from.transport.send(to.id, word(0));
      await sleep(this.#subject.clock, 10);
    }
    for (let turn = 0; turn < 30; turn++) {
      from.transport.send(to.id, word(0));
      await sleep(this.#subject.clock, 20);
    }
    expect(to.received.slice(length).filter((item) => item.from === from.id)).toEqual([]);
    expect(reported()).toHaveLength(1);
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      await sleep(this.#subject.clock, 5);
    }
  }

  async settle(): Promise<void> {
    for (let turn = 0; turn < 5; turn++) {
      await sleep(this.#subject.clock, 10);
    }
  }

  stop(): void {
    for (const { transport } of this.members) {
      transport.stop();
    }
  }
}
