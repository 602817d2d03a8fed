import cluster from 'node:cluster';
import crypto from 'node:crypto';
import dns from 'node:dns';
import { once } from 'node:events';
import { isIP } from 'node:net';
import os from 'node:os';
import { Readable, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { inspect, promisify } from 'node:util';
import zlib from 'node:zlib';
import { say, wait } from './say.mjs';

export async function resolvesNames() {
  const lookup = promisify(dns.lookup);
  say('lookup', JSON.stringify(await lookup('localhost', { family: 4 })));
  say('lookup', JSON.stringify(await dns.promises.lookup('127.0.0.1')));
  say('lookup', JSON.stringify(await dns.promises.lookup('127.0.0.1', { all: true })));
  dns.lookup('10.1.2.3', (error, address, family) => say('address', error, address, family));
  say('lookup', 'returns first', isIP('::1'));
  await lookup('no-such-host.invalid').catch((error) => say('missing', error, JSON.stringify(error)));
  try {
    dns.lookup('localhost');
  } catch (error) {
    say('no callback', error.name, error.code);
  }
}

export async function compresses() {
  const text = 'text '.repeat(10_000);
  const packed = await promisify(zlib.gzip)(text);
  say('gzip', packed.length === zlib.gzipSync(text).length, zlib.gunzipSync(packed).toString() === text);
  await promisify(zlib.gunzip)(Buffer.from('nonsense')).catch((error) => say('gunzip', error, error.errno));
  const unpacked = await buffer(Readable.from([packed.subarray(0, 50), packed.subarray(50)]).pipe(zlib.createGunzip()));
  say('stream', unpacked.toString() === text);
  const broken = zlib.createGunzip();
  setTimeout(() => broken.end('nonsense'), 1);
  await once(broken.resume(), 'end').catch((error) => say('broken', error));
  const cut = pipeline(
    Readable.from([packed.subarray(0, 50)]),
    zlib.createGunzip(),
    new Writable({ write: (_, __, done) => done() }),
  );
  await cut.catch((error) => say('cut', error));
  const flushed = zlib.createDeflate();
  flushed.on('data', (bytes) => say('flush', bytes.length > 0));
  flushed.write('a');
  flushed.flush(() => say('flush', 'callback'));
  await wait(30);
  flushed.end();
  await once(flushed, 'end');
  say('brotli', zlib.brotliDecompressSync(await promisify(zlib.brotliCompress)('text')));
}

export async function encrypts() {
  crypto.randomBytes(8, (error, bytes) => say('random', error, bytes.length));
  crypto.randomInt(5, (error, value) => say('integer', Boolean(error), value < 5));
  crypto.randomFill(new Uint32Array(2), (error, values) => say('fill', error, values.length));
  say('random', 'returns first', crypto.randomUUID().length, crypto.randomInt(3, 4), crypto.randomBytes(3).length);
  say('filled elements', [...crypto.randomFillSync(new Uint32Array(4), 1, 2)].map(Boolean));
  const derive = promisify(crypto.scrypt);
  say('scrypt', (await derive('password', 'salt', 8)).toString('hex'));
  say('hkdf', Buffer.from(await promisify(crypto.hkdf)('sha256', 'key', 'salt', 'info', 8)).toString('hex'));
  say('pbkdf2', (await promisify(crypto.pbkdf2)('password', 'salt', 2, 8, 'sha512')).toString('hex'));
  const { publicKey, privateKey } = await promisify(crypto.generateKeyPair)('ec', { namedCurve: 'P-256' });
  const signature = crypto.sign('sha256', Buffer.from('text'), privateKey);
  say('sign', crypto.verify('sha256', Buffer.from('text'), publicKey, signature), publicKey.asymmetricKeyType);
  crypto.sign('sha256', Buffer.from('text'), privateKey, (error, bytes) => say('sign', error, bytes.length > 60));
  for (const attempt of [() => crypto.randomBytes(-1), () => crypto.randomInt(0), () => crypto.createHash('x')]) {
    try {
      attempt();
    } catch (error) {
      say('mistake', error.name, error.code);
    }
  }
  await wait(30);
}

export async function usesWebCryptography() {
  const { subtle } = globalThis.crypto;
  const data = new TextEncoder().encode('text');
  say('digest', Buffer.from(await subtle.digest('SHA-256', data)).toString('hex'));
  const key = await subtle.importKey('raw', data, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign', 'verify']);
  const signature = await subtle.sign('HMAC', key, data);
  say('hmac', Buffer.from(signature).toString('hex'), await subtle.verify('HMAC', key, signature, data));
  const secret = await subtle.generateKey({ name: 'AES-GCM', length: 128 }, true, ['encrypt', 'decrypt']);
  const iv = globalThis.crypto.getRandomValues(new Uint8Array(12));
  const sealed = await subtle.encrypt({ name: 'AES-GCM', iv }, secret, data);
  say('aes', sealed.byteLength, Buffer.from(await subtle.decrypt({ name: 'AES-GCM', iv }, secret, sealed)));
  iv[0] ^= 1;
  await subtle.decrypt({ name: 'AES-GCM', iv }, secret, sealed).catch((error) => say('aes', error.name));
  await subtle.exportKey('raw', key).catch((error) => say('export', error.name));
  say('key', key.constructor.name, key instanceof CryptoKey, crypto.webcrypto.subtle === subtle);
}

export async function importsByCodeFromText() {
  const load = new Function('name', 'return import(name)');
  say('function', (await load('node:path')).sep);
  // biome-ignore lint/security/noGlobalEval: Compiled packages load ES modules in this way.
  say('eval', (await eval("import('node:path')")).sep);
}

export async function printsToTheConsole() {
  const { write } = process.stdout;
  const printed = [];
  process.stdout.write = (text) => printed.push(text);
  console.log('%s is %d years and %i days, %j %o %%', 'she', 42.5, 1.9, { a: 1 }, [1]);
  console.log({ nested: { deeply: { more: { most: 1 } } }, date: new Date(0), map: new Map([[1, new Set([2])]]) });
  console.info(
    new (class Thing {
      constructor() {
        this.a = 1;
      }
    })(),
    Symbol('s'),
    10n,
    null,
    undefined,
    () => 1,
  );
  console.group('group');
  console.log('inside\nof it');
  console.groupEnd();
  console.table([{ a: 1, b: 'x' }, { a: 2 }]);
  console.dir({ a: { b: { c: {} } } }, { depth: 0 });
  console.count();
  console.count('named');
  console.countReset('named');
  console.count('named');
  console.assert(true, 'never');
  process.stdout.write = write;
  for (const line of printed.join('').split('\n')) {
    say('console', line);
  }
  say('inspect', inspect(setTimeout).slice(0, 20), inspect(new Error('x')).slice(0, 8));
}

export async function knowsItsMachine() {
  say('os', os.EOL === '\n', os.platform(), os.type(), os.endianness(), typeof os.hostname(), os.tmpdir());
  say('os', os.cpus().length > 0, os.totalmem() > os.freemem(), os.loadavg().length, os.constants.signals.SIGTERM);
  say('os', typeof os.userInfo().username, os.homedir().startsWith('/'), os.availableParallelism() > 0);
}

export function hasGlobals() {
  globalThis.ownGlobal = 1;
  say('global', ownGlobal, 'ownGlobal' in globalThis, global.ownGlobal);
  globalThis.ownGlobal += 1;
  ownGlobal += 1;
  say('global', ownGlobal, globalThis.ownGlobal, globalThis === global, typeof otherGlobal);
  delete globalThis.ownGlobal;
  say('global', typeof ownGlobal, console instanceof console.Console);
}

export function isPrimaryWithoutWorkers() {
  const listener = () => undefined;
  cluster.on('message', listener).removeListener('message', listener);
  say('cluster', cluster.isPrimary, cluster.isWorker, Object.keys(cluster.workers).length, cluster.worker);
  say('types', process.binding('util').isDate(new Date()));
}
