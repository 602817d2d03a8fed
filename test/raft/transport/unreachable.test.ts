import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../src/base/ports/clock.ts';
import type { Connection, Network } from '../../../src/base/ports/network.ts';
import { Raft } from '../../../src/raft/index.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { bytes } from '../rafts.ts';

/** A node n1 whose peers are at these addresses, with its notices. */
function first(peers: Record<string, string>) {
  const world = memoryWorld(1);
  const notices: string[] = [];
  const onNotice = (description: string, { code }: { code: string }) => void notices.push(`${code}: ${description}`);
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
  it('is reported with its address, the reason and the remedy, in a notice and in the errors', async () => {
    const { world, notices, startNode } = first({ n2: 'n2:7001', n3: 'elsewhere:7000' });
    // The host runs, but the node listens at another port.
    world.host('n2').start();
    await world.clock.drive(
      (async () => {
        const n1 = await startNode('n1');
        const message =
          'no leader is currently known; this node forms no new cluster until it has heard from n2 and n3, and cannot reach n2 at n2:7001: connection refused, and cannot reach n3 at elsewhere:7000: host not found';
        const remedy = expect.stringContaining('Start that node, or correct its address.');
        const noLeader = { code: 'no-leader', definite: true, message, remedy };
        await expect(n1.read({ timeoutMs: 3000 })).rejects.toMatchObject(noLeader);
        expect(notices).toEqual([]);
        await expect(n1.broadcast(bytes('m'), { timeoutMs: 3000 })).rejects.toMatchObject(noLeader);
        expect(notices).toEqual([
          'unreachable: cannot reach n2 at n2:7001: connection refused. Start that node, or correct its address.',
          'unreachable: cannot reach n3 at elsewhere:7000: host not found. Correct the name, or add it to the DNS.',
          expect.stringMatching(/^awaiting-peers: .* n2 and n3/),
        ]);
      })(),
    );
  });

  it('is reported once per outage, and when it reconnects', async () => {
    const { world, notices, startNode } = first({ n2: 'n2:7000' });
    await world.clock.drive(
      (async () => {
        const n1 = await startNode('n1');
        await startNode('n2');
        await n1.read();
        for (let outage = 1; outage <= 2; outage++) {
          notices.length = 0;
          world.host('n2').powerLoss();
          await expect(n1.read({ timeoutMs: 20_000 })).rejects.toMatchObject({
            message: expect.stringMatching(/n2:7000: .*timed out.* 600 ms$/),
            remedy: expect.stringContaining('firewall'),
          });
          await startNode('n2');
          await n1.read();
          expect(notices).toEqual([
            expect.stringMatching(
              /^unreachable: cannot reach n2 at n2:7000: connection timed out after 600 ms. Check that /,
            ),
            'reachable: reconnected to n2',
          ]);
        }
      })(),
    );
  });

  it('connects although each DNS lookup exceeds the connect timeout', async () => {
    const world = memoryWorld(1);
    const peers = { n1: 'n1:7000', n2: 'n2:7000' };
    const rafts = Object.keys(peers).map((self) => {
      const ports = world.host(self).start();
      const network = withSlowNames(ports.clock, ports.network);
      return new Raft({ peers, self, path: 'data' }, { ...ports, network });
    });
    await world.clock.drive(
      (async () => {
        for (const raft of rafts) {
          await raft.start();
        }
        const message = expect.stringMatching(/cannot reach n2 at n2:7000: DNS lookup in progress$/);
        await expect(rafts[0]?.read({ timeoutMs: 3000 })).rejects.toMatchObject({ code: 'no-leader', message });
        expect(await rafts[0]?.broadcast(bytes('m'))).toBe(1);
      })(),
    );
  });
});

/** A network whose first name server does not respond for 5 seconds. */
function withSlowNames(clock: Clock, network: Network): Network {
  const connect: Network['connect'] = (address, events) => {
    let connection: Connection | null = null;
    const found = clock.setTimer(5000, () => {
      events.onLookup?.(false);
      connection = network.connect(address, events);
    });
    clock.soon(() => events.onLookup?.(true));
    const close = (): void => {
      found.cancel();
      if (connection === null) {
        clock.soon(() => events.closed(null));
      } else {
        connection.close();
      }
    };
    const write = (...parts: readonly Uint8Array[]): void => connection?.write(...parts);
    return { peerNames: null, bufferedBytes: 0, observe: () => {}, write, close };
  };
  return { ...network, connect };
}
