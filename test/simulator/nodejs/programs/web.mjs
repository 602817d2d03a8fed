import http from 'node:http';
import { text } from 'node:stream/consumers';
import { closed, listen, say, wait, watch } from './say.mjs';

async function withServer(answer, use) {
  const server = http.createServer(answer);
  const port = await listen(server);
  await use(`http://127.0.0.1:${port}`, server);
  server.closeAllConnections();
  server.close();
  await closed(server);
}

export async function fetchesBodies() {
  const echo = async (request, response) => {
    const { 'content-type': type = 'none', 'content-length': length = 'none' } = request.headers;
    response.setHeader('X-Kind', `${request.method} ${type.replace(/boundary=.*/, '')} ${length.length}`);
    response.end(await text(request));
  };
  await withServer(echo, async (url) => {
    const form = new FormData();
    form.append('name', 'value');
    const stream = new ReadableStream({
      start: (controller) => {
        controller.enqueue(new TextEncoder().encode('streamed'));
        controller.close();
      },
    });
    const bodies = {
      text: 'text',
      json: JSON.stringify({ a: 1 }),
      form,
      search: new URLSearchParams({ a: 'b c' }),
      bytes: new Uint8Array([104, 105]),
      blob: new Blob(['blob'], { type: 'text/plain' }),
      stream,
    };
    for (const [name, body] of Object.entries(bodies)) {
      const response = await fetch(url, { method: 'POST', body, duplex: 'half' });
      const answer = await response.text();
      say(name, response.status, response.ok, response.headers.get('x-kind'), answer.length < 30 ? answer : 'long');
    }
    const response = await fetch(new Request(url, { headers: { a: 'b' } }));
    say('request', response instanceof Response, response.body instanceof ReadableStream, response.bodyUsed);
    say('request', (await response.arrayBuffer()).byteLength, response.bodyUsed);
    await response.text().catch((error) => say('request', error));
  });
}

export async function readsBlobs() {
  const blob = new Blob(['x'.repeat(70_000), new Uint8Array([104, 105])], { type: 'text/plain' });
  say('whole', (await blob.text()).length, (await blob.arrayBuffer()).byteLength, blob.size);
  say(
    'slice',
    await blob.slice(-2).text(),
    await new Response(blob.slice(69_999)).text(),
    await text(blob.slice(-2).stream()),
  );
  say('empty', await text(new Blob([]).stream()));
  const reader = blob.slice(-2).stream().getReader({ mode: 'byob' });
  const { value } = await reader.read(new Uint8Array(10));
  say('own buffer', value.length, (await reader.read(new Uint8Array(10))).done);
  const form = new FormData();
  form.append('file', blob, 'letters.txt');
  const echo = async (request, response) => response.end(await text(request));
  await withServer(echo, async (url) => {
    const answer = await (await fetch(url, { method: 'POST', body: form })).text();
    say('form', answer.length > 70_000, answer.includes('filename="letters.txt"'));
  });
}

export async function fetchesInVain() {
  const answer = (request, response) => {
    if (request.url === '/cut') {
      response.write('half', () => response.destroy());
    } else if (request.url === '/text') {
      response.end('no JSON');
    } else if (request.url === '/loop') {
      response.writeHead(302, { location: '/loop' }).end();
    } else if (request.url === '/moved') {
      response.writeHead(301, { location: '/text' }).end();
    }
  };
  const tellError = (name) => (error) => say(name, error, error.cause);
  let address = '';
  await withServer(answer, async (url) => {
    address = url;
    await fetch(`${url}/cut`).then((response) => response.text().catch(tellError('cut')), tellError('cut'));
    await fetch(`${url}/text`)
      .then((response) => response.json())
      .catch((error) => say('json', error.name));
    await fetch(`${url}/loop`).catch(tellError('loop'));
    await fetch(`${url}/moved`).then((response) => say('moved', response.redirected, response.url === `${url}/text`));
    await fetch(`${url}/slow`, { signal: AbortSignal.timeout(20) }).catch(tellError('timeout'));
    const controller = new AbortController();
    const waiting = fetch(`${url}/slow`, { signal: controller.signal });
    setTimeout(() => controller.abort(), 10);
    await waiting.catch(tellError('abort'));
    const given = fetch(`${url}/slow`, { signal: AbortSignal.abort('a reason') });
    await given.catch((reason) => say('reason', reason));
  });
  await wait(20);
  await fetch(address).catch(tellError('refused'));
  await fetch('http://').catch((error) => say('no host', error.name, error.message));
  await fetch('other://x').catch(tellError('other protocol'));
}

export function handlesEventTargets() {
  const target = new EventTarget();
  target.addEventListener('news', (event) => say('target', event.type, event instanceof Event), { once: true });
  say('target', target.dispatchEvent(new Event('news')), target.dispatchEvent(new Event('news')));
  say('clone', structuredClone(new Map([[1, { b: 2 }]])).get(1).b);
}

export async function passesMessages() {
  const { port1, port2 } = new MessageChannel();
  port2.onmessage = ({ data }) => {
    say('port', JSON.stringify(data));
    port1.close();
  };
  port1.postMessage({ a: [1, 2] });
  await closed(port1);
}

export async function readsResponsesAsTheyCome() {
  const answer = async (_, response) => {
    for (const part of ['a', 'b', 'c']) {
      response.write(part);
      await wait(20);
    }
    response.end();
  };
  await withServer(answer, async (url, server) => {
    watch('server', server, 'connection');
    const { body } = await fetch(url);
    for await (const part of body) {
      say('client', Buffer.from(part));
    }
    const { body: other } = await fetch(url);
    const reader = other.getReader();
    say('client', Buffer.from((await reader.read()).value));
    await reader.cancel();
    say('client', (await reader.read()).done);
  });
}

export async function comparesConstructors() {
  const response = await fetch('data:,x');
  say('classes', response.constructor === Response, response.headers.constructor === Headers);
  say('classes', Object.getOwnPropertyNames(Response).includes('json'), Object.hasOwn(Response, 'prototype'));
}
