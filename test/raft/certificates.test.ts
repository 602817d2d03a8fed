// @module-tag integration

import { afterEach, describe, expect, it } from 'vitest';
import { sleep, toPromise } from '../../src/base/ports/clock.ts';
import type { Connection, Listener, Network, TlsOptions } from '../../src/base/ports/network.ts';
import { realClock } from '../../src/base/real/clock.ts';
import { tlsNetwork } from '../../src/base/real/tls-network.ts';
import { Certificates } from '../../src/raft/certificates.ts';
import type { RaftConfig } from '../../src/raft/index.ts';
import { makeAuthority } from '../support/certificates.ts';
import { needsOpenssl } from '../support/needs.ts';
import { configs, eventually, started } from './rafts.ts';

const openssl = needsOpenssl();
const cleanups: (() => void)[] = [];

const hourMs = 3_600_000;

afterEach(() => {
  for (const end of cleanups.splice(0)) {
    end();
  }
});

/**
 * A node whose wall clock can be put forward, and which reloads its certificates every 10 ms. They
 * are valid for a day.
 */
function nodeWith(initial: TlsOptions) {
  const real = realClock();
  const node = { tls: initial, aheadMs: 0, notices: [] as string[] };
  const clock = { ...real, wallMs: () => real.wallMs() + node.aheadMs };
  const network = tlsNetwork(initial);
  const certificates = new Certificates(
    clock,
    network,
    initial,
    (description, code) => void node.notices.push(`${code}: ${description}`),
  );
  const timer = setInterval(() => certificates.reload(() => node.tls), 10);
  cleanups.push(() => clearInterval(timer));
  return Object.assign(node, { network });
}

async function listening(network: Network, accept: (connection: Connection) => void): Promise<Listener> {
  const at = { host: '127.0.0.1', port: 0 };
  const listener = await toPromise<Listener>(realClock(), (done) => network.listen(at, accept, done));
  cleanups.push(() => listener.close());
  return listener;
}

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) {
    await sleep(realClock(), 5);
  }
}

describe.skipIf(!openssl)('the certificates of a running node', () => {
  it('are announced before they expire and afterwards, but not too early', async () => {
    const node = nodeWith(makeAuthority().member('a'));
    await sleep(realClock(), 50);
    expect(node.notices).toEqual([]);
    node.aheadMs = 20 * hourMs;
    await until(() => node.notices.length === 1);
    expect(node.notices[0]).toMatch(/^expiring-certificate: certificate expires in 3 hours, on 20/);
    node.aheadMs = 30 * hourMs;
    await until(() => node.notices.length === 2);
    expect(node.notices[1]).toMatch(/^expired-certificate: certificate expired 6 hours ago, on 20/);
  });

  it('are replaced for new connections at once, and for others when the earlier ones expire', async () => {
    const authority = makeAuthority();
    const a = nodeWith(authority.member('a'));
    const b = nodeWith(authority.member('b'));
    const atB: { from: readonly string[] | null; received: string; closed: boolean }[] = [];
    const accept = (connection: Connection): void => {
      const item = { from: null as readonly string[] | null, received: '', closed: false };
      atB.push(item);
      connection.observe({
        opened: () => {},
        received: (bytes) => {
          item.from = connection.peerNames;
          item.received += new TextDecoder().decode(bytes);
        },
        closed: () => {
          item.closed = true;
        },
      });
    };
    const listener = await listening(b.network, accept);
    const connect = async () => {
      const state = { open: false, closed: false };
      const connection = a.network.connect(listener.address, {
        opened: () => {
          state.open = true;
        },
        received: () => {},
        closed: () => {
          state.closed = true;
        },
      });
      await until(() => state.open);
      connection.write(new TextEncoder().encode('hello'));
      return { connection, state };
    };

    const first = await connect();
    await until(() => atB[0]?.received === 'hello');
    const before = [a, b].map(({ network }) => network.validity);
    [a.tls, b.tls] = [authority.member('new-a'), authority.member('new-b')];
    await until(() => [a, b].every(({ network }, index) => network.validity !== before[index]));
    const second = await connect();
    await until(() => atB[1]?.received === 'hello');
    expect(atB.map(({ from }) => from)).toEqual([['a'], ['new-a']]);
    expect([first, second].map(({ connection }) => connection.peerNames)).toEqual([['b'], ['new-b']]);
    expect(first.state.closed).toBe(false);

    // The certificate of b alone has expired. Messages that a has written before it hears of that
    // still arrive.
    first.connection.write(new TextEncoder().encode(' again'));
    b.aheadMs = 25 * hourMs;
    await until(() => first.state.closed && atB[0]?.closed === true);
    expect(atB[0]?.received).toBe('hello again');
    expect([second.state.closed, atB[1]?.closed]).toEqual([false, false]);
  });

  it('lose nothing that is written when connections are replaced', async () => {
    const authority = makeAuthority();
    const a = nodeWith(authority.member('a'));
    const b = nodeWith(authority.member('b'));
    const received: number[] = [];
    const accept = (connection: Connection): void =>
      connection.observe({ opened: () => {}, received: (bytes) => void received.push(...bytes), closed: () => {} });
    const listener = await listening(b.network, accept);
    let connections = 0;
    const written: number[] = [];
    let open: Connection | null = null;
    let hasEnded = false;
    cleanups.push(() => {
      hasEnded = true;
    });
    const connect = (): void => {
      if (hasEnded) {
        return;
      }
      const connection = a.network.connect(listener.address, {
        opened: () => {
          connections++;
          open = connection;
        },
        received: () => {},
        closed: () => {
          open = null;
          connect();
        },
      });
    };
    connect();
    const writeUntil = async (holds: () => boolean): Promise<void> => {
      while (!holds()) {
        if (open !== null) {
          written.push(written.length % 256);
          open.write(Uint8Array.of(written.at(-1) ?? 0));
        }
        await sleep(realClock(), 0);
      }
    };
    await writeUntil(() => received.length > 0);
    for (const [node, name] of [[a, 'a'] as const, [b, 'b'] as const]) {
      const before = connections;
      node.tls = authority.member(name);
      node.aheadMs += 25 * hourMs;
      await writeUntil(() => connections > before);
    }
    await until(() => received.length === written.length);
    // The first bytes of a connection may come before the last ones of that before.
    expect(received.toSorted()).toEqual(written.toSorted());
  });

  it('stay in use if the new ones cannot be used', async () => {
    const own = makeAuthority().member('a');
    const other = makeAuthority().member('a');
    const node = nodeWith(own);
    node.tls = { ...own, certificate: other.certificate };
    await until(() => node.notices.length === 1);
    expect(node.notices[0]).toMatch(
      /^bad-certificate: cannot reload certificates, keeping the current ones: .*key values mismatch/,
    );
    node.tls = other;
    await sleep(realClock(), 50);
    expect(node.notices).toHaveLength(1);
  });

  it('are read again every 10 seconds if the configuration has a function', {
    tags: 'slow',
    timeout: 120_000,
  }, async () => {
    const own = makeAuthority().member('n1');
    let isMissing = false;
    const read = () => {
      if (isMissing) {
        throw new Error('no such file');
      }
      return own;
    };
    const notices: string[] = [];
    const onNotice = (description: string) => void notices.push(description);
    const [config] = await configs(1, () => ({ tls: read, onNotice }));
    await started([config as RaftConfig]);
    isMissing = true;
    await eventually(() => notices.length > 0);
    expect(notices).toEqual(['cannot reload certificates, keeping the current ones: tls: no such file']);
  });
});
