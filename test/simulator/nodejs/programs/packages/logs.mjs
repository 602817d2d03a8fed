import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import Fastify from 'fastify';
import pino from 'pino';

const plain = { base: null, timestamp: false };
const file = (name) => ({ target: 'pino/file', options: { destination: `output/${name}`, mkdir: true } });
const pretty = (name) => ({ target: 'pino-pretty', options: { ...file(name).options, colorize: false } });
const shout = { target: './shout.mjs' };
for (const options of [
  file('a'),
  pretty('b'),
  { targets: [{ ...file('c'), level: 'error' }, pretty('d'), { pipeline: [shout, file('e')] }] },
  { pipeline: [shout, file('f')] },
]) {
  const transport = pino.transport(options);
  const log = pino({ ...plain, messageKey: 'text' }, transport);
  log.info('early');
  await once(transport, 'ready');
  log.child({ id: 1 }).error('läte');
  await new Promise((resolve) => setTimeout(resolve, 500));
}
for (const name of 'abcdef') {
  console.log('>', name, JSON.stringify(readFileSync(`output/${name}`, 'utf8')));
}
const [error] = await once(pino.transport({ target: 'pino/file', options: { destination: '/no/log' } }), 'error');
console.log('>', error.message);

const options = { colorize: false, ignore: 'level', hideObject: true, messageFormat: '> {msg}' };
const app = Fastify({ logger: { ...plain, transport: { target: 'pino-pretty', options } } });
await app.get('/', async () => 'ok').inject('/');
