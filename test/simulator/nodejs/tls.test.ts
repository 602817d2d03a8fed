// @module-tag integration

import http2 from 'node:http2';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import tls from 'node:tls';
import { setFlagsFromString } from 'node:v8';
import { describe, expect, it } from 'vitest';
import { makeAuthority } from '../../support/certificates.ts';
import { needsOpenssl } from '../../support/needs.ts';
import { runSimulated, withProgramFiles } from '../../support/sim-programs.ts';

const { certificate, key, authority } = needsOpenssl()
  ? makeAuthority().member('server')
  : { certificate: '', key: '', authority: '' };

const start = `
const [http2, https, tls] = ['http2', 'https', 'tls'].map(require);
const proof = ${JSON.stringify({ key, cert: certificate })};
const ca = ${JSON.stringify(authority)};
const wait = (delayMs) => new Promise((resolve) => setTimeout(resolve, delayMs));
`;

/**
 * Runs a server and a client twice. Returns what they print, without its times, if it is the same.
 */
async function runPair(server: string, client: string): Promise<string[]> {
  return withProgramFiles({ 'server.js': start + server, 'client.js': start + client }, async (folder) => {
    const programs = { server: join(folder, 'server.js'), client: join(folder, 'client.js') };
    const lines = await runSimulated(programs, { startMs: { client: 100 } });
    expect(await runSimulated(programs, { startMs: { client: 100 } })).toEqual(lines);
    return lines.map((line) => line.replace(/^[\d.]+ /, ''));
  });
}

describe.skipIf(certificate === '')('simulated programs', () => {
  it('notice a power loss of an idle peer only with keepalive', async () => {
    const server = 'tls.createServer(proof).listen(443); require("net").createServer().listen(80);';
    const client = `
      const net = require('net');
      const sockets = {
        option: net.connect({ host: 'server', port: 80, keepAlive: true, keepAliveInitialDelay: 2000 }),
        method: net.connect(80, 'server').setKeepAlive(true, 3000),
        tls: tls.connect({ host: 'server', port: 443, ca }).setKeepAlive(true, 4000),
        without: net.connect(80, 'server'),
      };
      for (const [name, socket] of Object.entries(sockets)) socket.resume().on('error', ({ code }) => console.log(name, code));
    `;
    await withProgramFiles({ 'server.js': start + server, 'client.js': start + client }, async (folder) => {
      const programs = { server: join(folder, 'server.js'), client: join(folder, 'client.js') };
      const lines = await runSimulated(programs, { startMs: { client: 100 }, endsMs: { server: [1000, 'powerLoss'] } });
      expect(lines.map((line) => line.replace(/\d{3}\.\d+/, ' s'))).toEqual([
        '2 s client: option ECONNRESET',
        '3 s client: method ECONNRESET',
        '4 s client: tls ECONNRESET',
      ]);
    });
  });

  it('speak HTTPS, and check certificates', async () => {
    const server = `
      const server = https.createServer(proof, ({ socket }, response) => response.end(socket.remoteAddress));
      server.listen(443).on('close', () => console.log('closed'));
      setTimeout(() => server.close(), 3000);
    `;
    const client = `
      const ask = (name, options) => new Promise((resolve) => {
        https.get({ host: 'server', ...options }, async (response) => {
          for await (const text of response) console.log(name, String(text), response.headers.date);
          resolve();
        }).on('error', ({ code }) => resolve(console.log(name, code)));
      });
      (async () => {
        await ask('by default', {});
        await ask('unchecked', { rejectUnauthorized: false });
        await ask('trusted', { ca });
        await ask('other name', { ca, servername: 'other' });
        process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0';
        console.log('fetch', await (await fetch('https://server')).text());
      })();
    `;
    expect(await runPair(server, client)).toEqual([
      'client: by default UNABLE_TO_VERIFY_LEAF_SIGNATURE',
      'client: unchecked ::ffff:10.0.0.2 Tue, 01 Dec 2026 00:00:00 GMT',
      'client: trusted ::ffff:10.0.0.2 Tue, 01 Dec 2026 00:00:00 GMT',
      'client: other name ERR_TLS_CERT_ALTNAME_INVALID',
      'client: fetch ::ffff:10.0.0.2',
      'server: closed',
    ]);
  });

  it('read what has arrived over TLS before the peer ended, however late', async () => {
    const server = "tls.createServer(proof, (socket) => socket.end('hello')).listen(443);";
    const client = `
      const socket = tls.connect(443, 'server', { ca }, async () => {
        await wait(1000);
        socket.on('data', (bytes) => console.log(String(bytes))).on('close', () => console.log('closed'));
      });
    `;
    expect(await runPair(server, client)).toEqual(['client: hello', 'client: closed']);
  });

  it('time out TLS handshakes and idle sockets in virtual time', async () => {
    const server = `
      const since = Date.now();
      const tell = (what) => console.log(what, Math.round((Date.now() - since) / 100) / 10);
      tls.createServer({ ...proof, handshakeTimeout: 2000 }, (socket) => {
        socket.setTimeout(3000, () => { tell('idle'); socket.destroy(); });
      }).on('tlsClientError', ({ code }) => tell(code)).listen(443);
    `;
    const client = `
      require('net').connect(443, 'server');
      const socket = tls.connect(443, 'server', { ca }, async () => {
        await wait(1000);
        socket.write('starts the time-out again');
      });
    `;
    expect(await runPair(server, client)).toEqual(['server: ERR_TLS_HANDSHAKE_TIMEOUT 2.1', 'server: idle 4.1']);
  });

  it('resume weakly held TLS sessions regardless of garbage collection', async () => {
    setFlagsFromString('--expose-gc');
    const server = 'tls.createServer(proof, (socket) => socket.resume()).listen(443);';
    const client = `
      const collectGarbage = require('vm').runInNewContext('gc');
      tls.connect(443, 'server', { ca }).once('session', (session) => {
        const weak = new WeakRef(session);
        setTimeout(() => { collectGarbage(); console.log(weak.deref() !== undefined); }, 1000);
      });
    `;
    expect(await runPair(server, client)).toEqual(['client: true']);
  });

  it.each([
    ['without TLS', 'http2.createServer()', "'http://server:443'"],
    ['over TLS', 'http2.createSecureServer(proof)', "'https://server', { ca }"],
  ])('speak HTTP/2 %s', async (_, server, target) => {
    const serving = `
      const server = ${server}.listen(443);
      server.setTimeout(2000, (session) => { console.log('idle'); session.close(); });
      server.on('request', (request, response) => {
        if (request.url === '/never') return;
        response.addTrailers({ last: 'trailer' });
        response.end(request.socket.remoteAddress + request.url);
      });
    `;
    const client = `
      const session = http2.connect(${target}, () => console.log('connected to', session.socket.remoteAddress));
      session.on('close', () => console.log('closed'));
      const ask = (path) => new Promise((resolve) => {
        const stream = session.request({ ':path': path });
        stream.setTimeout(500, () => { console.log('no answer'); stream.close(); });
        stream.on('response', ({ date }) => console.log(date)).on('data', (text) => console.log(String(text)));
        stream.on('trailers', ({ last }) => console.log(last)).on('close', resolve);
      });
      ask('/one').then(() => ask('/never')).then(() => session.ping((error, tookMs) => console.log('ping', tookMs < 2)));
    `;
    expect(await runPair(serving, client)).toEqual([
      'client: connected to 10.0.0.1',
      'client: Tue, 01 Dec 2026 00:00:00 GMT',
      'client: ::ffff:10.0.0.2/one',
      'client: trailer',
      'client: no answer',
      'client: ping true',
      'server: idle',
      'client: closed',
    ]);
  });

  it('get no HTTP/2 connect event if the connection is refused', async () => {
    const client = `
      http2.connect('http://server', () => console.log('connected')).on('error', ({ code }) => console.log(code));
    `;
    expect(await runPair('', client)).toEqual(['client: ECONNREFUSED']);
  });

  it('cannot reach the real network or files by TLS and HTTP/2', async () => {
    const server = `
      http2.createServer().on('stream', (stream) => stream.respondWithFile('/etc/passwd')).listen(80);
    `;
    const client = `
      http2.connect('http://server').on('error', () => {}).request().on('error', () => {});
      const socket = tls.connect(443, 'server').on('error', () => {});
      setTimeout(() => socket.connect(443, '127.0.0.1'), 1000);
    `;
    const ends = (await runPair(server, client)).filter((line) => line.includes(': ended: '));
    expect(ends.map((line) => line.replace(/ \(called at .*/, ''))).toEqual([
      'server: ended: http2.ServerHttp2Stream.respondWithFile is not simulated',
      'client: ended: tls.TLSSocket.connect is not simulated',
    ]);
  });

  it("Node's TLS and HTTP/2 finish their work within three turns of the event loop", async () => {
    const sent: (() => void)[] = [];
    const [near, far] = pairOfStreams((deliver) => sent.push(deliver));
    const server = http2.createSecureServer({ key, cert: certificate }, (_, response) => response.end('x'.repeat(1e5)));
    server.emit('connection', far);
    const socket = tls.connect({ socket: near, ca: authority, servername: 'server', ALPNProtocols: ['h2'] });
    const session = http2.connect('https://server', { createConnection: () => socket });
    let received = 0;
    session.request().on('data', (bytes: Buffer) => {
      received += bytes.length;
    });
    const pass = async (turns: number): Promise<void> => {
      for (let count = 0; count < turns; count++) {
        await turn();
      }
    };
    await pass(3);
    for (let next = sent.shift(); next !== undefined; next = sent.shift()) {
      next();
      await pass(3);
      const state = [sent.length, received];
      await pass(5);
      expect([sent.length, received]).toEqual(state);
    }
    expect(received).toBe(1e5);
  });
});

/** Two streams, each of which gets what is written to the other one when `deliver` is called. */
function pairOfStreams(send: (deliver: () => void) => void): [Duplex, Duplex] {
  const make = (peer: () => Duplex): Duplex =>
    new Duplex({
      read: () => undefined,
      write: (bytes, _, done) => {
        send(() => void peer().push(bytes));
        done();
      },
    });
  const near: Duplex = make(() => far);
  const far: Duplex = make(() => near);
  return [near, far];
}
