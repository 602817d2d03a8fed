import { once } from 'node:events';
import https from 'node:https';
import net from 'node:net';
import tls from 'node:tls';
import { stubCertificate } from '../../../../dist/base/real/stub-certificate.js';
import { closed, listen, readAll, say, wait, watch } from './say.mjs';

const proof = stubCertificate('db.test');
const trust = { host: '127.0.0.1', servername: 'db.test', ca: proof.cert };
const events = 'connect secureConnect end timeout close';

/** OpenSSL's messages contain addresses of memory, so only codes are compared. */
function observe(part, socket) {
  return watch(part, socket, events).on('error', ({ code }) => say(part, 'error', code));
}

/** Connects once, and waits until both ends have closed. */
async function visit(server, options = {}, use = (client) => client.resume()) {
  const client = observe('client', tls.connect({ ...trust, port: await listen(server), ...options }));
  await Promise.all([closed(client), use(client)]);
  await closed(server.close());
  // A server closes before its last TLS socket does.
  await wait(20);
}

export async function negotiates() {
  const options = { ...proof, ca: proof.cert, requestCert: true, ALPNProtocols: ['b', 'a'] };
  const server = tls.createServer(options, (socket) => {
    say('server', socket.authorized, socket.servername, socket.getPeerCertificate().subject.CN, socket.localAddress);
    observe('server', socket).pipe(socket);
  });
  await visit(server, { ...proof, ALPNProtocols: ['a', 'b'] }, async (client) => {
    say('state', client.connecting, client.pending, client.readyState);
    await once(client, 'secureConnect');
    say('state', client.readyState, client.alpnProtocol, client.getProtocol(), client.address().family);
    say('state', (await readAll(client.end('x'.repeat(200_000)))).length, client.bytesRead, client.bytesWritten);
  });
}

export async function rejectsCertificates() {
  for (const options of [{ ca: undefined }, { servername: 'other.test' }]) {
    await visit(
      tls.createServer(proof, (socket) => socket.on('error', () => {}).resume()),
      options,
    );
  }
}

export async function rejectsVersions() {
  const server = tls.createServer({ ...proof, minVersion: 'TLSv1.3' });
  await visit(
    server.on('tlsClientError', ({ code }) => say('server', code)),
    { maxVersion: 'TLSv1.2' },
  );
}

export async function meetsPlainText() {
  await visit(net.createServer((socket) => socket.once('data', () => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'))));
}

export async function isClosedDuringHandshake() {
  await visit(net.createServer((socket) => socket.once('data', () => socket.end())));
}

export async function isResetDuringHandshake() {
  await visit(net.createServer((socket) => socket.once('data', () => socket.resetAndDestroy())));
}

export async function isResetLater() {
  let transport;
  const server = tls.createServer(proof, (socket) => socket.once('data', () => transport.resetAndDestroy()));
  server.on('connection', (socket) => {
    transport = socket;
  });
  await visit(server, {}, (client) =>
    client.resume().once('secureConnect', () => wait(30).then(() => client.write('x'))),
  );
}

export async function isRefused() {
  await closed(observe('client', tls.connect({ ...trust, port: 2 })));
}

export async function timesOut() {
  const server = net.createServer((socket) => socket.resume());
  await visit(server, { timeout: 50 }, (client) => client.on('timeout', () => client.destroy()));
}

export async function staysHalfOpen() {
  const server = tls.createServer({ ...proof, allowHalfOpen: true }, async (socket) => {
    const request = await readAll(observe('server', socket));
    await wait(20);
    socket.end(request);
  });
  await visit(server, {}, async (client) => say('response', await readAll(client.end('late'))));
}

export async function upgrades() {
  const server = net.createServer((socket) => {
    socket.write('S');
    new tls.TLSSocket(socket, { isServer: true, ...proof }).end('secret').resume();
  });
  const socket = net.connect(await listen(server), '127.0.0.1');
  await once(socket, 'data');
  const client = observe('client', tls.connect({ ...trust, socket }));
  say('response', ...(await Promise.all([readAll(client), closed(client)])), socket.destroyed);
  await closed(server.close());
}

export async function reusesConnections() {
  const server = https.createServer(proof, ({ url }, response) =>
    url === '/cut' ? response.destroy() : response.end(url),
  );
  const options = { ...trust, port: await listen(server), agent: new https.Agent({ keepAlive: true }) };
  for (const path of ['/a', '/b', '/cut', '/c']) {
    const request = https.get({ ...options, path });
    const outcome = await once(request, 'response').then(
      ([response]) => readAll(response),
      (error) => error,
    );
    say('client', outcome, request.reusedSocket);
    await wait(5);
  }
  await closed(server.close());
}
