import { describe, expect, it } from 'vitest';
import { type Clock, type Connection, type Network, Raft } from '../../src/raft/index.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { bytes } from './rafts.ts';

/** A node n1 whose peers are at these addresses, with its notices. */
function first(peers: Record<string, string>) {
  const world = memoryWorld(1);
  const notices: string[] = [];
  const onNotice = (what: string, { code }: { code: string }) => void notices.push(`${code}: ${what}`);
  const settings = { peers: { n1: 'n1:7000', ...peers }, path: 'data', onNotice };
  const startNode = async (self: string) => {
    const raft = new Raft(
      { ...settings, self, ...(self === 'n1' ? {} : { onNotice: () => {} }) },
      world.host(self).start(),
    );
    await raft.start();
    return raft;
  };
  return { world, notices, startNode };
}

describe('a member that cannot be reached', () => {
  it('is told with its address, the reason and the remedy, as a notice and in the errors', async () => {
    const { world, notices, startNode } = first({ n2: 'n2:7001', n3: 'elsewhere:7000' });
    // The host runs, but the node listens at another port.
    world.host('n2').start();
    await world.clock.drive(
      (async () => {
        const n1 = await startNode('n1');
        const message =
          'this node knows no leader at the moment; this node cannot reach n2 at n2:7001: nothing listens there, and cannot reach n3 at elsewhere:7000: there is no host of that name';
        const remedy = expect.stringContaining('Start that node, or correct its address.');
        const noLeader = { code: 'no-leader', definite: true, message, remedy };
        await expect(n1.read(3000)).rejects.toMatchObject(noLeader);
        expect(notices).toEqual([]);
        await expect(n1.broadcast(bytes('m'), 3000)).rejects.toMatchObject(noLeader);
        expect(notices).toEqual([
          'unreachable: cannot reach n2 at n2:7001: nothing listens there. Start that node, or correct its address.',
          'unreachable: cannot reach n3 at elsewhere:7000: there is no host of that name. Correct the name, or add it to the DNS.',
        ]);
      })(),
    );
  });

  it('is told once for each outage, and when it is reached again', async () => {
    const { world, notices, startNode } = first({ n2: 'n2:7000' });
    await world.clock.drive(
      (async () => {
        const n1 = await startNode('n1');
        await startNode('n2');
        await n1.read();
        for (let outage = 1; outage <= 2; outage++) {
          notices.length = 0;
          world.host('n2').powerLoss();
          await expect(n1.read(20_000)).rejects.toMatchObject({
            message: expect.stringMatching(/cannot reach n2 at n2:7000: no answer within 600 ms$/),
            remedy: expect.stringContaining('firewall'),
          });
          await startNode('n2');
          await n1.read();
          expect(notices).toEqual([
            expect.stringMatching(/^unreachable: cannot reach n2 at n2:7000: no answer within 600 ms. See whether /),
            'reachable: reaches n2 again',
          ]);
        }
      })(),
    );
  });

  it('is connected although each look-up of its name takes longer than connecting may take', async () => {
    const world = memoryWorld(1);
    const peers = { n1: 'n1:7000', n2: 'n2:7000' };
    const rafts = Object.keys(peers).map((self) => {
      const ports = world.host(self).start();
      const network = withSlowNames(ports.clock, ports.network);
      return new Raft({ peers, self, path: 'data' }, { ...ports, network });
    });
    await world.clock.drive(
      (async () => {
        for (const raft of rafts) await raft.start();
        const message = expect.stringMatching(/cannot reach n2 at n2:7000: its name is still being looked up$/);
        await expect(rafts[0]?.read(3000)).rejects.toMatchObject({ code: 'no-leader', message });
        expect(await rafts[0]?.broadcast(bytes('m'))).toBe(1);
      })(),
    );
  });
});

/** A network whose first name server does not answer for 5 seconds. */
function withSlowNames(clock: Clock, network: Network): Network {
  const connect: Network['connect'] = (address, events) => {
    let connection: Connection | null = null;
    const found = clock.setTimer(5000, () => {
      events.lookingUp?.(false);
      connection = network.connect(address, events);
    });
    clock.soon(() => events.lookingUp?.(true));
    const close = (): void => {
      found.cancel();
      if (connection === null) clock.soon(() => events.closed(null));
      else connection.close();
    };
    const write = (...parts: readonly Uint8Array[]): void => connection?.write(...parts);
    return { peerNames: null, bufferedBytes: 0, observe: () => {}, write, close };
  };
  return { ...network, connect };
}
