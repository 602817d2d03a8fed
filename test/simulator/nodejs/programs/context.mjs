import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { pbkdf2, randomBytes } from 'node:crypto';
import dns from 'node:dns';
import { EventEmitter, once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzip } from 'node:zlib';
import { closed, listen, say, wait } from './say.mjs';

const store = new AsyncLocalStorage();
const tell = (part) => () => say(part, store.getStore());

export async function followsCallbacks() {
  store.run('outer', () => {
    setTimeout(tell('timeout'), 1);
    setImmediate(tell('immediate'));
    process.nextTick(tell('tick'));
    queueMicrotask(tell('microtask'));
    dns.lookup('localhost', tell('lookup'));
    randomBytes(4, tell('random'));
    pbkdf2('a', 'b', 1, 8, 'sha256', tell('pbkdf2'));
    gzip('text', tell('gzip'));
    sleep(1).then(tell('promise'));
    const interval = setInterval(() => {
      tell('interval')();
      clearInterval(interval);
    }, 1);
  });
  tell('outside')();
  await wait(300);
}

export async function followsSockets() {
  const server = net.createServer((socket) => {
    tell('connection')();
    store.run('server', () => socket.on('data', tell('server data')).on('end', tell('server end')));
    socket.on('close', tell('server close'));
  });
  const port = await store.run('listen', () => listen(server));
  await store.run('client', async () => {
    const client = net.connect(port, '127.0.0.1');
    client.on('connect', tell('connect')).on('close', tell('close'));
    store.run('write', () => client.write('hello', tell('written')));
    await once(client, 'connect');
    store.run('end', () => client.end(tell('finished')));
    await closed(client.resume());
  });
  server.close();
  await wait(10);
}

export async function followsRequests() {
  const server = http.createServer((request, response) => {
    store.run(`request ${request.method}`, async () => {
      request.on('data', tell('server data')).on('end', tell('server end'));
      response.on('finish', tell('server finish')).on('close', tell('server close'));
      await once(request, 'end');
      tell('server awaits')();
      response.end('answer');
    });
  });
  const port = await listen(server);
  for (const method of ['GET', 'POST']) {
    await store.run('client', async () => {
      const request = http.request({ port, host: '127.0.0.1', method });
      request.on('response', tell('response')).on('close', tell('request close')).on('finish', tell('finish'));
      request.end(method === 'POST' ? 'body' : undefined);
      const [response] = await once(request, 'response');
      response.on('data', tell('data')).on('end', tell('end'));
      await once(response, 'end');
      await wait(10);
    });
  }
  server.closeAllConnections();
  server.close();
}

export async function followsFetch() {
  const server = http.createServer((_, response) => response.end('answer'));
  const port = await listen(server);
  await store.run('client', async () => {
    const response = await fetch(`http://127.0.0.1:${port}`);
    tell('response')();
    await response.text();
    tell('body')();
  });
  server.closeAllConnections();
  server.close();
}

export async function staysWithItsEmitter() {
  const emitter = new EventEmitter();
  store.run('listener', () => emitter.on('news', tell('listener')));
  store.run('emitter', () => emitter.emit('news'));
  const bound = store.run('bound', () => AsyncResource.bind(tell('bound')));
  store.run('caller', bound);
  store.run('left', () => store.exit(tell('left')));
  await store.run('entered', async () => {
    store.enterWith('replaced');
    await sleep(1);
    tell('entered')();
  });
  tell('outside')();
}
