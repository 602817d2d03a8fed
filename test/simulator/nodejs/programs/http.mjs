import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { closed, listen, readAll, say, wait, watch } from './say.mjs';

const requestEvents = 'socket information continue response upgrade connect timeout abort finish error close';

/** Sends a request, and resolves to the response with its text. */
async function ask(port, options = {}, body) {
  const request = http.request({ port, host: '127.0.0.1', ...options });
  request.end(body);
  const [response] = await once(request, 'response');
  return { request, response, text: await readAll(response) };
}

/** Sends bytes, and resolves to all that comes back. */
async function askPlainly(port, bytes) {
  const socket = net.connect(port, '127.0.0.1');
  socket.write(bytes);
  return (await readAll(socket)).replace(/Date: .*/, 'Date: now');
}

async function close(server) {
  server.closeAllConnections();
  server.close();
  await closed(server);
}

export async function keepsConnections() {
  const server = http.createServer((request, response) => response.end(request.headers.connection));
  watch('server', server, 'connection');
  const port = await listen(server);
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
  agent.on('free', () => say('agent', 'free'));
  const answers = [1, 2, 3].map(() => ask(port, { agent }));
  say('agent', Object.values(agent.requests).flat().length, Object.values(agent.sockets).flat().length);
  for (const answer of answers) {
    const { request, response, text: body } = await answer;
    say('client', request.reusedSocket, response.headers['keep-alive'], body);
  }
  await wait(1);
  say('agent', Object.values(agent.freeSockets).flat().length);
  agent.destroy();
  await close(server);
}

/** Express does this to every request and response. */
export async function changesPrototypes() {
  const server = http.createServer((request, response) => {
    for (const message of [request, response]) {
      const keys = Reflect.ownKeys(message);
      const prototype = Object.create(Object.getPrototypeOf(message), { app: { value: 'shop' } });
      const isReturned = Object.setPrototypeOf(message, prototype) === message;
      say('server', isReturned, message.app, isDeepStrictEqual(Reflect.ownKeys(message), keys));
    }
    request.pipe(response);
  });
  say('client', (await ask(await listen(server), { method: 'POST' }, 'tea')).text);
  await close(server);
}

export async function hasADefaultAgent() {
  const server = http.createServer((request, response) => response.end(request.headers.connection));
  const port = await listen(server);
  say('default', (await ask(port)).text, http.globalAgent.keepAlive, http.globalAgent instanceof http.Agent);
  say('none', (await ask(port, { agent: false })).text);
  say('own', (await ask(port, { agent: new http.Agent() })).text);
  await close(server);
}

export async function endsIdleConnections() {
  const server = http.createServer((_, response) => response.end());
  server.keepAliveTimeout = 100;
  const port = await listen(server);
  const agent = new http.Agent({ keepAlive: true });
  const { request } = await ask(port, { agent });
  const startMs = Date.now();
  await closed(request.socket);
  say('client', Date.now() - startMs >= 90, Object.keys(agent.freeSockets).length);
  server.close();
}

export async function closesAfterTheLastResponse() {
  const server = http.createServer((request, response) => {
    if (request.url === '/slow') {
      setTimeout(() => response.end('slow'), 100);
    } else {
      response.end('fast');
    }
  });
  const port = await listen(server);
  const agent = new http.Agent({ keepAlive: true });
  await ask(port, { agent });
  const slow = ask(port, { agent, path: '/slow' });
  await once(server, 'request');
  server.close(() => say('server', 'closed'));
  say('server', server.listening);
  const { response, text: body } = await slow;
  say('client', body, response.headers.connection);
  await closed(server);
  agent.destroy();
}

export async function isLeftByTheClient() {
  const server = http.createServer((request, response) => {
    watch('request', request.resume(), 'aborted end error close');
    watch('response', response, 'finish error close');
    request.on('close', () => say('request', request.complete, request.destroyed, response.writableEnded));
  });
  const port = await listen(server);
  const request = http.request({ port, host: '127.0.0.1', method: 'POST' });
  watch('client', request, requestEvents);
  request.write('half');
  await once(server, 'request');
  request.destroy();
  await wait(20);
  say('client', request.destroyed, request.aborted);
  await close(server);
}

export async function isLeftByTheServer() {
  const server = http.createServer((request, response) => {
    if (request.url === '/at-once') {
      request.socket.destroy();
    } else {
      response.write('half', () => setTimeout(() => response.destroy(), 10));
    }
  });
  const port = await listen(server);
  const first = watch('first', http.get({ port, host: '127.0.0.1', path: '/at-once' }), requestEvents);
  await closed(first);
  await wait(10);
  const second = watch('second', http.get({ port, host: '127.0.0.1' }), requestEvents);
  const [response] = await once(second, 'response');
  watch('response', response, 'data aborted end error close');
  await closed(response);
  await wait(10);
  say('response', response.complete, response.readableAborted);
  await close(server);
}

export async function asksBeforeTheBody() {
  const server = http.createServer((_, response) => response.end('no expectation'));
  server.on('checkContinue', async (request, response) => {
    say('server', request.headers.expect);
    response.writeProcessing();
    response.writeContinue();
    response.end(await readAll(request));
  });
  server.on('checkExpectation', (request, response) => {
    say('server', request.headers.expect);
    response.writeHead(417).end();
  });
  const port = await listen(server);
  const options = { port, host: '127.0.0.1', method: 'POST', agent: false };
  const request = http.request({ ...options, headers: { expect: '100-continue' } });
  watch('client', request, requestEvents);
  request.on('continue', () => request.end('body'));
  request.flushHeaders();
  const [response] = await once(request, 'response');
  say('client', await readAll(response));
  const other = await ask(port, { headers: { expect: 'the impossible' } });
  say('other', other.response.statusCode, other.response.statusMessage);
  await close(server);
}

export async function changesProtocols() {
  const server = http.createServer((_, response) => response.end('ordinary'));
  server.on('upgrade', (request, socket, head) => {
    say('server', request.headers.upgrade, head, socket instanceof net.Socket);
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\nfirst');
    socket.pipe(socket);
  });
  const port = await listen(server);
  const headers = { connection: 'upgrade', upgrade: 'echo' };
  const request = watch('client', http.get({ port, host: '127.0.0.1', headers }), requestEvents);
  const [response, socket, head] = await once(request, 'upgrade');
  say('client', response.statusCode, head, socket.destroyed);
  socket.write('echo');
  say('client', ...(await once(socket, 'data')));
  socket.end();
  await closed(socket);
  await close(server);
}

export async function makesATunnel() {
  const target = net.createServer((socket) => socket.end('through the tunnel'));
  const targetPort = await listen(target);
  const proxy = http.createServer();
  proxy.on('connect', (request, socket) => {
    const [host, port] = request.url.split(':');
    const onward = net.connect(Number(port), host, () => {
      socket.write('HTTP/1.1 200 Connection established\r\n\r\n');
      onward.pipe(socket);
      socket.pipe(onward);
    });
  });
  const port = await listen(proxy);
  const request = http.request({ port, host: '127.0.0.1', method: 'CONNECT', path: `127.0.0.1:${targetPort}` });
  watch('client', request, 'response finish close');
  request.end();
  const [response, socket, head] = await once(request, 'connect');
  say('client', response.statusCode, head + (await readAll(socket)));
  target.close();
  await close(proxy);
}

export async function hasTrailers() {
  const server = http.createServer(async (request, response) => {
    const body = await readAll(request);
    say('server', body, request.headers['transfer-encoding'], JSON.stringify(request.trailers));
    response.writeHead(200, { Trailer: 'Sum' });
    response.write('a');
    response.addTrailers({ Sum: '1' });
    response.end('b');
  });
  const port = await listen(server);
  const request = http.request({ port, host: '127.0.0.1', method: 'POST', headers: { trailer: 'Count' } });
  request.write('one');
  request.write('two');
  request.addTrailers({ Count: '2' });
  request.end();
  const [response] = await once(request, 'response');
  say('client', await readAll(response), JSON.stringify(response.trailers), response.rawTrailers.join());
  await close(server);
}

export async function sendsNoBody() {
  const server = http.createServer((request, response) => {
    response.statusCode = Number(request.url.slice(1));
    response.setHeader('X-Method', request.method);
    say('server', response.write('body'));
    response.end('more');
  });
  const port = await listen(server);
  const cases = [
    ['HEAD', 200],
    ['GET', 204],
    ['GET', 304],
    ['GET', 200],
  ];
  for (const [method, status] of cases) {
    const { response, text: body } = await ask(port, { method, path: `/${status}` });
    const names = response.rawHeaders.filter((_, place) => place % 2 === 0);
    say('client', response.statusCode, response.statusMessage, body, names.join());
  }
  await close(server);
}

export async function losesPatience() {
  const server = http.createServer(() => undefined);
  const port = await listen(server);
  const request = watch('client', http.get({ port, host: '127.0.0.1', timeout: 50 }), requestEvents);
  request.on('timeout', () => request.destroy(new Error('too slow')));
  await closed(request);
  const other = watch('other', http.get({ port, host: '127.0.0.1' }), requestEvents);
  other.setTimeout(50, () => say('other', 'callback'));
  await once(other, 'timeout');
  server.setTimeout(50, (socket) => {
    say('server', 'timeout');
    socket.destroy();
  });
  const last = watch('last', http.get({ port, host: '127.0.0.1', agent: false }), requestEvents);
  other.destroy();
  await Promise.all([closed(other), closed(last)]);
  await close(server);
}

export async function endsSlowRequests() {
  const options = { headersTimeout: 100, requestTimeout: 200, connectionsCheckingInterval: 20 };
  const server = http.createServer(options, (request, response) => {
    request.resume().on('end', () => response.end());
  });
  const port = await listen(server);
  say('headers', JSON.stringify(await askPlainly(port, 'GET / HTTP/1.1\r\nHost: x\r\n')));
  const slow = 'POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nabc';
  say('body', JSON.stringify(await askPlainly(port, slow)));
  await close(server);
}

export async function timesEachRequestOfAConnectionSeparately() {
  const options = { headersTimeout: 1000, requestTimeout: 1000, connectionsCheckingInterval: 20 };
  const server = http.createServer(options, (request, response) => {
    request.resume().on('end', () => response.end());
  });
  const port = await listen(server);
  const agent = new http.Agent({ keepAlive: true });
  for (const idleMs of [0, 1100]) {
    await new Promise((resolve) => setTimeout(resolve, idleMs));
    const request = http.request({ host: '127.0.0.1', port, agent, method: 'POST' });
    request.write('a');
    setTimeout(() => request.end('b'), 60);
    const response = await new Promise((resolve) => request.on('response', resolve));
    say('client', response.statusCode, request.reusedSocket);
    await new Promise((resolve) => response.resume().on('end', resolve));
  }
  agent.destroy();
  await close(server);
}

export async function refusesNonsense() {
  const server = http.createServer((_, response) => response.end());
  const port = await listen(server);
  say('client', JSON.stringify(await askPlainly(port, 'nonsense\r\n\r\n')));
  say('client', JSON.stringify(await askPlainly(port, 'GET / HTTP/1.1\r\n\r\n')));
  server.on('clientError', (error, socket) => {
    say('server', error.code, error.bytesParsed, error.rawPacket, socket.writable);
    socket.end('HTTP/1.1 400 Really\r\n\r\n');
  });
  say('client', JSON.stringify(await askPlainly(port, 'GET / HTTP/1.1\r\nBad Header: 1\r\n\r\n')));
  await close(server);
}

export async function noticesMistakes() {
  const server = http.createServer(async (_, response) => {
    const attempt = (name, action) => {
      try {
        action();
        say(name, 'works');
      } catch (error) {
        say(name, error.name, error.code);
      }
    };
    attempt('name', () => response.setHeader('a b', 1));
    attempt('value', () => response.setHeader('a', 'line\nbreak'));
    attempt('status', () => response.writeHead(42));
    response.write('body');
    attempt('late header', () => response.setHeader('a', 1));
    attempt('late head', () => response.writeHead(200));
    response.end();
    response.on('error', (error) => say('late write', error));
    response.write('more', (error) => say('callback', error));
  });
  const port = await listen(server);
  await ask(port);
  for (const options of [{ path: '/a b' }, { protocol: 'ftp:' }, { method: 'G T' }]) {
    try {
      http.request({ port, ...options });
    } catch (error) {
      say('client', error.name, error.code);
    }
  }
  await close(server);
}

export async function closesInOrder() {
  const server = http.createServer((request, response) => {
    watch('server', request, 'end close');
    watch('server', response, 'finish close');
    watch('server socket', request.socket, 'end finish close');
    request.resume().on('end', () => response.end('done'));
  });
  const port = await listen(server);
  const request = http.request({ port, host: '127.0.0.1', method: 'POST', agent: false });
  watch('client', request, requestEvents);
  request.on('socket', (socket) => watch('client socket', socket, 'connect end finish close'));
  request.end('body');
  const [response] = await once(request, 'response');
  watch('client response', response.resume(), 'data end close');
  await closed(request);
  await wait(10);
  await close(server);
}

export async function pipelines() {
  const server = http.createServer((request, response) => {
    setTimeout(() => response.end(request.url), request.url === '/a' ? 30 : 0);
  });
  const port = await listen(server);
  const requests = 'GET /a HTTP/1.1\r\nHost: x\r\n\r\nGET /b HTTP/1.0\r\n\r\n';
  const answers = await askPlainly(port, requests);
  say(
    'client',
    answers
      .split('\r\n')
      .filter((line) => !line.startsWith('Date'))
      .join('|'),
  );
  await close(server);
}

export async function isAborted() {
  const server = http.createServer((_, response) => response.write('half'));
  const port = await listen(server);
  const controller = new AbortController();
  const request = http.get({ port, host: '127.0.0.1', signal: controller.signal });
  watch('client', request, requestEvents);
  const [response] = await once(request, 'response');
  watch('response', response, 'data error close');
  await once(response, 'data');
  controller.abort();
  await closed(response);
  await wait(10);
  await close(server);
}

export async function passesLargeBodies() {
  const server = http.createServer((request, response) => request.pipe(response));
  const port = await listen(server);
  const body = 'abc'.repeat(1_000_000);
  const answer = await ask(port, { method: 'PUT' }, body);
  say('client', answer.text === body, answer.response.headers['transfer-encoding']);
  await close(server);
}
