import { once } from 'node:events';

/** Prints an observation of one part of a program. Order is only guaranteed within a part. */
export function say(part, ...values) {
  console.log(`> ${part}:`, ...values.map(shown));
}

function shown(word) {
  if (word instanceof Error) {
    return `${word.name} ${word.code} ${word.message}`.replaceAll(/\b\d{4,5}\b/g, 'PORT');
  }
  if (Buffer.isBuffer(word)) {
    return JSON.stringify(word.toString());
  }
  return typeof word === 'object' && word !== null ? (word.constructor?.name ?? 'Object') : String(word);
}

/** Prints the events that an object emits. */
export function watch(part, emitter, events) {
  for (const event of events.split(' ')) {
    emitter.on(event, (...values) => say(part, event, ...values));
  }
  return emitter;
}

export const socketEvents = 'connect ready end finish timeout error close';

/** Lets a server listen on a free port, and resolves to the port. */
export async function listen(server) {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server.address().port;
}

export function wait(delayMs) {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}

export function closed(emitter) {
  return new Promise((resolve) => emitter.once('close', resolve));
}

/** Resolves to all text of a stream. Unlike `for await`, it does not destroy the stream. */
export function readAll(stream) {
  return new Promise((resolve) => {
    const parts = [];
    stream.on('data', (part) => parts.push(part)).on('end', () => resolve(Buffer.concat(parts).toString()));
  });
}
