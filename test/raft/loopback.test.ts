// No test here opens a TCP socket, even if the guard fails. The host names need no name server.

import { Server } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Raft, type RaftConfig } from '../../src/raft/index.ts';
import { newDirectory } from './rafts.ts';

const secret = 'a fake secret of more than 32 characters';

/** The two settings that say where a node listens. */
const settings: Record<string, (address: string) => Pick<RaftConfig, 'peers' | 'listen'>> = {
  peers: (address) => ({ peers: { n1: address } }),
  listen: (listen) => ({ peers: { n1: '127.0.0.1:7000' }, listen }),
};

/** Starts a node, and returns the hosts that it tried to bind, and the error that ended it. */
async function attempt(config: Omit<RaftConfig, 'self' | 'path'>) {
  const hosts: string[] = [];
  const { listen } = Server.prototype;
  const spy = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server, ...args) {
    const { host, path } = args[0] as { host: string; path?: string };
    if (path !== undefined) {
      return listen.apply(this, args); // the directory's lock
    }
    hosts.push(host);
    process.nextTick(() => this.emit('error', Object.assign(new Error('in use'), { code: 'EADDRINUSE' })));
    return this;
  });
  onTestFinished(() => spy.mockRestore());

  const start = async () => new Raft({ self: 'n1', path: newDirectory(), ...config }).start();
  return { error: await start().catch((error) => error), hosts };
}

const addresses = ['0.0.0.0', '[::]', '[0:0::0]', '[::ffff:0.0.0.0]', '192.0.2.1', '128.0.0.1', '[2001:db8::1]'];
/** These are no IP addresses, but the system resolves them to 0.0.0.0. */
const names = ['0', '0x0', '0.0'];

describe.each(Object.entries(settings))('a node whose address is in `%s`', (_, at) => {
  it.each([...addresses, ...names])('does not listen on %s without authentication', async (host) => {
    const { error, hosts } = await attempt(at(`${host}:7000`));
    expect(hosts).toEqual([]);
    expect(error).toMatchObject({ code: 'bad-config', message: expect.stringContaining(`${host}:7000`) });
  });

  it.each([
    ['127.0.0.1', ['127.0.0.1']],
    ['127.8.9.1', ['127.8.9.1']],
    ['[::1]', ['::1']],
    ['[0:0::0:1]', ['0:0::0:1']],
    ['[::ffff:127.0.0.1]', ['::ffff:127.0.0.1']],
    ['localhost', ['127.0.0.1', '::1']],
    ['127.1', ['127.0.0.1']],
  ])('listens on the loopback address of %s', async (host, bound) => {
    expect((await attempt(at(`${host}:7000`))).hosts).toEqual([expect.toBeOneOf(bound)]);
  });

  it.each([{ secret }, { allowUnauthenticated: true }])('listens anywhere with %j', async (more) => {
    expect((await attempt({ ...at('0.0.0.0:7000'), ...more })).hosts).toEqual(['0.0.0.0']);
  });
});

it('the constructor refuses an IP address, and shows the fix', () => {
  const config = { peers: { n1: '192.0.2.1:7000' }, self: 'n1', path: 'unused', allowUnauthenticated: false };
  expect(() => new Raft(config)).toThrowErrorMatchingInlineSnapshot(
    `[RaftError: refusing to listen on 192.0.2.1:7000 without \`secret\` or \`tls\`: anyone who can reach it could read and change the log. Add \`secret: process.env.RAFT_SECRET\` to the configuration, or \`allowUnauthenticated: true\`]`,
  );
});

it.each([
  [{ allowUnauthenticated: 'false' }, 'allowUnauthenticated is "false"'],
  [{ allowUnauthenticated: true, secret }, 'allowUnauthenticated is set together with secret'],
  [{ allowUnauthenticated: true, tls: {} }, 'allowUnauthenticated is set together with tls'],
  [{ allowUnauthenticated: true, secret: undefined }, 'secret is undefined'],
])('%j is refused', (more, message) => {
  const config = { peers: { n1: '127.0.0.1:7000' }, self: 'n1', path: 'unused', ...more };
  expect(() => new Raft(config as RaftConfig)).toThrow(message);
});
