import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { createServer, connect as tlsConnect } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type Address, parseAddress } from '../../../src/base/ports/network.ts';
import { Raft, type RaftConfig } from '../../../src/raft/index.ts';
import { encodeFrame } from '../../../src/raft/transport/frames.ts';
import { makeAuthority } from '../../support/certificates.ts';
import { needsOpenssl } from '../../support/needs.ts';
import { bytes, configs, eventually, received, started } from '../rafts.ts';
import { hello } from './peers.ts';

const secret = 'a fake secret of more than 32 characters';

function noticeRecorder() {
  const notices: string[] = [];
  const onNotice: RaftConfig['onNotice'] & {} = (message, { code }) => void notices.push(`${code}: ${message}`);
  return { notices, onNotice, has: (code: string) => notices.some((notice) => notice.startsWith(code)) };
}

const attacks: readonly ((address: Address) => Socket)[] = [
  (address) => connect(address),
  (address) => tlsConnect({ ...address, rejectUnauthorized: false }),
  (address) =>
    tlsConnect({
      ...address,
      ciphers: 'TLS_AES_128_GCM_SHA256',
      pskCallback: () => ({ identity: 'raft', psk: Buffer.alloc(32) }),
    }),
];

/** Poses as the member `from`, with all that `status` reveals, and demands a vote in term 1000. */
function forge(socket: Socket, victim: Raft, from: string): Socket {
  const { self: to, logId } = victim.status();
  const message = { kind: 'request-vote', term: 1000, lastLogIndex: 1000, lastLogTerm: 999, transfer: true } as const;
  socket.on('error', () => {}).resume();
  socket.write(
    encodeFrame({ ...hello, clusterId: 'raft', from, to, logId, toDirectoryId: null, configurationIndex: 1e9 }),
  );
  socket.write(encodeFrame({ kind: 'message', number: 1, message }));
  return socket;
}

describe.each([
  ['a member', false, 'outsider'],
  ['a node that waits to join', true, 'n2'],
])('%s', (_, join, from) => {
  async function start(more: Partial<RaftConfig>) {
    const [config] = await configs(2, () => ({ join, ...more }));
    const [raft] = await started([config!]);
    return { raft: raft!, address: parseAddress(Object.values(config!.peers)[0]!) };
  }

  it('believes a forged message without a secret', { tags: 'integration' }, async () => {
    const { raft, address } = await start({});
    forge(connect(address), raft, from);
    await eventually(() => raft.status().term === 1000);
  });

  it('rejects it with a secret', { tags: 'integration' }, async () => {
    const { raft, address } = await start({ secret });
    for (const attack of attacks) {
      await new Promise((resolve) => forge(attack(address), raft, from).once('close', resolve));
    }
    expect(raft.status().term).toBe(0);
  });
});

describe('a secret', () => {
  it('lets the nodes that share it work, and the others say what is wrong', { tags: 'integration' }, async () => {
    const { notices, onNotice, has } = noticeRecorder();
    const all = await configs(3, (index) =>
      index < 2 ? { secret, assumeNew: ['n3'] } : { secret: `${secret}!`, onNotice },
    );
    const [first, second, stranger] = await started(all);

    await first!.broadcast(bytes('hello'));
    expect(await received(second!, 1)).toEqual(['hello']);
    await eventually(() => has('untrusted'));
    expect(notices.join()).toContain('Set the same `secret` on all nodes');
    expect(stranger!.status().lastIndex).toBe(0);
  });

  it.skipIf(!needsOpenssl())(
    "is not replaced by a certificate at a member's address",
    { tags: 'integration' },
    async () => {
      const { onNotice, has } = noticeRecorder();
      const [config] = await configs(2, () => ({ secret, onNotice }));
      const { certificate: cert, key } = makeAuthority().member('n2');
      const overheard: unknown[] = [];
      const impostor = createServer({ cert, key }, (socket) => {
        socket.on('error', () => {}).on('data', (chunk) => overheard.push(chunk));
      });
      onTestFinished(() => void impostor.close());
      await once(impostor.listen(parseAddress(Object.values(config!.peers)[1]!)), 'listening');

      await started([config!]);
      await eventually(() => has('untrusted') || overheard.length > 0);
      expect(overheard).toEqual([]);
    },
  );

  it.each([
    [{ secret: undefined }, 'secret is undefined'],
    [{ tls: undefined }, 'tls is undefined'],
    [{ secret: 'hunter2' }, 'secret is shorter than 32 characters'],
    [{ secret: bytes(secret) }, 'secret is not a string'],
    [{ secret, tls: {} }, 'secret is set together with tls'],
  ])('is validated without being quoted (%#)', (more, message) => {
    const config = { peers: ['a:1'], self: 'a:1', path: 'data', ...more } as RaftConfig;
    expect(() => new Raft(config)).toThrow(new RegExp(`${message}$`));
  });
});

it.each([
  [{ allowUnauthenticated: true }, true],
  [{ secret }, false],
  [{}, false],
])('a node with %j gives the notice `unauthenticated`: %s', { tags: 'integration' }, async (more, expected) => {
  const { onNotice, has } = noticeRecorder();
  await started(await configs(1, () => ({ ...more, onNotice })));
  expect(has('unauthenticated')).toBe(expected);
});
