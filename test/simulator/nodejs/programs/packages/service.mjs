// Its ids are unique only if salts are. They put the hashes into the history, which a replay compares.
import { createServer } from 'node:http';
import rustArgon2 from '@node-rs/argon2';
import rustBcrypt from '@node-rs/bcrypt';
import * as Sentry from '@sentry/node';
import argon2 from 'argon2';
import bcrypt from 'bcrypt';
import { pino } from 'pino';
import prom from 'prom-client';
import sharp from 'sharp';

Sentry.init({ dsn: 'https://public@errors.example/1', tracesSampleRate: 1 });
prom.collectDefaultMetrics();
const log = pino({ transport: { target: 'pino-pretty' } });
const hashers = [argon2.hash, rustArgon2.hash, rustBcrypt.hash, (password) => bcrypt.hash(password, 10)];
let requests = 0;

createServer(async (_, response) => {
  const hash = await hashers[requests++ % hashers.length]('secret');
  const { size } = await sharp({ create: { width: 8, height: 8, channels: 3, background: 'red' } }).toFile(
    '/data/a.png',
  );
  log.info('hashed');
  Sentry.captureMessage('hashed');
  await prom.register.metrics();
  response.end(JSON.stringify(`${hash} ${size}`));
}).listen(process.env.PORT);
