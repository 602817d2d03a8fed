import { once } from 'node:events';
import { linkSync, statSync, unlinkSync } from 'node:fs';
import net from 'node:net';
import { Readable, Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { inherits } from 'node:util';
import { closed, listen, readAll, say, socketEvents, wait, watch } from './say.mjs';

const connect = (port, options = {}) => net.connect({ port, host: '127.0.0.1', ...options });

export async function answersAfterTheEnd() {
  const server = net.createServer({ allowHalfOpen: true }, async (socket) => {
    watch('server', socket, socketEvents);
    const question = await readAll(socket);
    say('server', socket.readyState, socket.writable);
    socket.end(`answer to ${question}`);
  });
  const client = watch('client', connect(await listen(server)), socketEvents);
  client.end('question');
  say('client', await readAll(client));
  await closed(client);
  server.close();
  await closed(server);
}

export async function endsBothDirections() {
  const server = net.createServer((socket) => {
    watch('server', socket.resume(), socketEvents);
    socket.once('close', () => socket.write('late', (error) => say('write', error)));
  });
  const client = watch('client', connect(await listen(server)), socketEvents);
  client.resume().end();
  await closed(client);
  await wait(20);
  server.close();
}

export async function writesAfterTheEnd() {
  const server = net.createServer((socket) => socket.resume());
  const client = watch('client', connect(await listen(server)), socketEvents);
  await once(client, 'connect');
  client.end('last');
  say(
    'client',
    client.write('more', (error) => say('callback', error)),
    client.writableEnded,
  );
  await closed(client);
  server.close();
}

export async function writesToAClosedSocket() {
  const server = net.createServer((socket) => socket.destroy());
  const client = watch('client', connect(await listen(server), { allowHalfOpen: true }), socketEvents);
  client.resume();
  await once(client, 'end');
  client.write('first', (error) => say('first', error));
  await wait(30);
  client.write('second', (error) => say('second', error));
  await wait(30);
  say('client', client.destroyed, client.errored);
  server.close();
}

export async function isRefused() {
  const client = watch('client', connect(1), 'lookup connect error close');
  say('client', client.connecting, client.pending, client.readyState);
  client.on('error', (error) => say('client', JSON.stringify(error)));
  await closed(client);
  say('client', client.connecting, client.pending, client.readyState, client.destroyed);
}

export async function refusesBadArguments() {
  const attempts = {
    port: () => net.connect({ port: 70_000 }),
    nothing: () => net.connect({}),
    listen: () => net.createServer().listen(-1),
    timeout: () => new net.Socket().setTimeout('soon'),
    listener: () => net.createServer('listener'),
  };
  for (const [name, attempt] of Object.entries(attempts)) {
    try {
      attempt();
      say(name, 'works');
    } catch (error) {
      say(name, error.name, error.code);
    }
  }
}

export async function waitsForASlowReader() {
  const accepted = [];
  const server = net.createServer({ pauseOnConnect: true }, (socket) => accepted.push(socket));
  const client = connect(await listen(server));
  await once(client, 'connect');
  client.on('drain', () => say('client', 'drain'));
  say('client', client.write(Buffer.alloc(32 * 1024 * 1024)), client.writableNeedDrain);
  await wait(100);
  say('client', client.writableLength > 0);
  let byteCount = 0;
  for await (const bytes of accepted[0]) {
    byteCount += bytes.length;
    if (byteCount === 32 * 1024 * 1024) {
      break;
    }
  }
  say('server', byteCount);
  await closed(client);
  server.close();
}

export async function timesOut() {
  const server = net.createServer((socket) => {
    setTimeout(() => socket.write('late'), 100);
    socket.on('error', () => undefined);
  });
  const client = watch('client', connect(await listen(server), { timeout: 300 }), `data ${socketEvents}`);
  say('client', client.timeout);
  const startMs = Date.now();
  await once(client, 'timeout');
  say('client', Date.now() - startMs >= 390, client.destroyed);
  client.setTimeout(0);
  client.destroy();
  await closed(client);
  server.close();
}

export async function closesWithOpenConnections() {
  const server = watch(
    'server',
    net.createServer((socket) => socket.resume()),
    'listening close',
  );
  const port = await listen(server);
  const client = connect(port);
  await once(server, 'connection');
  server.getConnections((_, count) => say('server', count));
  server.close((error) => say('server', 'closed', error));
  say('server', server.listening, server.address());
  const late = watch('late', connect(port), 'error close');
  await closed(late);
  client.end();
  await closed(server);
  server.close((error) => say('server', 'closed again', error));
  await wait(1);
}

export async function takesSomeConnections() {
  const server = watch(
    'server',
    net.createServer((socket) => socket.resume()),
    'connection drop',
  );
  server.maxConnections = 1;
  const port = await listen(server);
  const first = connect(port);
  await once(first, 'connect');
  const second = watch('second', connect(port), socketEvents);
  await closed(second.resume());
  first.destroy();
  server.close();
  await closed(server);
}

export async function usesAUnixSocket() {
  const path = `/tmp/fidelity-${process.pid}.sock`;
  await once(net.connect(path), 'connect').catch((error) => say('missing', error.code, error.syscall));
  const server = net.createServer((socket) => socket.end('hello'));
  server.listen(path);
  await once(server, 'listening');
  say('server', server.address() === path, statSync(path).isSocket());
  const other = net.createServer().listen(path);
  const [error] = await once(other, 'error');
  say('other', error.code, error.syscall, error.address === path);
  const client = net.connect({ path });
  say('client', await readAll(client), client.remoteAddress, client.bytesRead, JSON.stringify(client.address()));
  linkSync(path, `${path}.2`);
  say('second name', await readAll(net.connect(`${path}.2`)));
  server.close();
  await closed(server);
  await once(net.connect(path), 'connect').catch((error) => say('late', error.code));
  await once(net.connect(`${path}.2`), 'connect').catch((error) => say('nobody listens', error.code));
  unlinkSync(`${path}.2`);
}

export async function resets() {
  const server = net.createServer((socket) => {
    watch('server', socket.resume(), socketEvents);
    socket.once('data', () => socket.resetAndDestroy());
  });
  const client = watch('client', connect(await listen(server)), socketEvents);
  client.resume().write('hello');
  await closed(client);
  await wait(10);
  server.close();
}

export async function sharesNoPort() {
  const server = net.createServer();
  const port = await listen(server);
  try {
    server.listen(0);
  } catch (error) {
    say('again', error);
  }
  const other = watch('other', net.createServer(), 'listening error close');
  other.listen(port, '127.0.0.1');
  const [error] = await once(other, 'error');
  say('other', Object.keys(error).join(), other.listening);
  const elsewhere = net.createServer().listen(0, '203.0.113.9');
  await once(elsewhere, 'error').then(([{ code, message }]) => say('elsewhere', code, message));
  server.close();
}

export async function isAborted() {
  const server = net.createServer((socket) => socket.resume());
  const stop = new AbortController();
  server.listen({ port: 0, host: '127.0.0.1', signal: stop.signal });
  await once(server, 'listening');
  const controller = new AbortController();
  const client = connect(server.address().port, { signal: controller.signal });
  watch('client', client, socketEvents);
  await once(client, 'connect');
  controller.abort();
  await closed(client);
  watch('server', server, 'close');
  stop.abort();
  await closed(server);
}

export async function isExtendedByOldPackages() {
  function Link(name) {
    net.Socket.call(this, { allowHalfOpen: true });
    this.name = name;
  }
  inherits(Link, net.Socket);
  Link.prototype.greet = function () {
    this.end(`hello from ${this.name}`);
  };
  const server = net.Server((socket) => socket.end(socket instanceof net.Socket ? 'a socket' : 'something else'));
  say('server', server instanceof net.Server, server.constructor.name);
  const link = new Link('old');
  link.connect(await listen(server), '127.0.0.1', () => link.greet());
  say('link', await readAll(link), link instanceof net.Socket, link.allowHalfOpen);
  server.close();
}

export async function pipesStreams() {
  const upperCase = () => new Transform({ transform: (chunk, _, done) => done(null, String(chunk).toUpperCase()) });
  const outcomes = [];
  const server = net.createServer((socket) => {
    const outcome = pipeline(socket, upperCase(), socket).then(
      () => 'done',
      (error) => error,
    );
    outcomes.push(outcome);
  });
  const port = await listen(server);
  const client = connect(port);
  const answer = readAll(client);
  await pipeline(Readable.from(['one ', 'two']), client);
  say('client', await answer);
  const broken = connect(port);
  const reading = pipeline(broken, upperCase().resume());
  setTimeout(() => broken.destroy(), 10);
  await reading.catch((error) => say('broken', error));
  say('server', ...(await Promise.all(outcomes)));
  server.close();
}

export async function countsBytes() {
  const server = net.createServer((socket) => {
    say('server', socket.remoteFamily, socket.localAddress, socket.server === server);
    socket.setEncoding('utf8').on('data', (data) => say('server', data.length, socket.bytesRead));
  });
  const client = new net.Socket();
  say('client', client.pending, client.readyState, client.remoteAddress, JSON.stringify(client.address()));
  client.connect(await listen(server), '127.0.0.1');
  client.write('hello');
  say('client', client.bytesWritten, client.writableLength);
  await once(client, 'connect');
  client.cork();
  client.write('é', 'latin1');
  client.write('6869', 'hex');
  client.uncork();
  say('client', client.bytesWritten, client.writableLength, client.address().family);
  await wait(20);
  client.destroy();
  say('client', client.bytesWritten, client.readyState, client.remoteAddress);
  server.close();
}

export async function connectsAgain() {
  const server = net.createServer((socket) => socket.end('hello'));
  const port = await listen(server);
  const client = watch('client', new net.Socket(), `data ${socketEvents}`);
  for (const _ of [1, 2]) {
    client.connect(port, '127.0.0.1');
    await closed(client);
  }
  server.close();
}

export async function readsIntoABuffer() {
  const server = net.createServer((socket) => socket.end('0123456789'));
  const buffer = Buffer.alloc(4);
  const callback = (byteCount, filled) => {
    say('client', byteCount, filled.subarray(0, byteCount));
    return true;
  };
  const client = connect(await listen(server), { onread: { buffer, callback } });
  await closed(client);
  server.close();
}
