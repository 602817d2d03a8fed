import { expect, it } from 'vitest';
import { errorMessage, int32, message } from '../../../src/simulator/tracing/postgres-messages.ts';
import { TrafficReader } from '../../../src/simulator/tracing/traffic.ts';

const stream = [
  'POST /orders HTTP/1.1\r\nHost: n2\r\nContent-Length: 10\r\n\r\n{"item":3}',
  'GET /orders/1 HTTP/1.1\r\nHost: n2\r\n\r\n',
  'HTTP/1.1 201 Created\r\ncontent-length: 4\r\n\r\n"é"',
];

it.each([30, 50, 1000])('describes the messages of HTTP in pieces of %i bytes', (size) => {
  const found: string[] = [];
  const reader = new TrafficReader((text) => found.push(text));
  for (const message of stream) {
    const bytes = Buffer.from(message);
    for (let at = 0; at < bytes.length; at += size) reader.take(bytes.subarray(at, at + size));
  }
  expect(found).toEqual(['POST /orders {"item":3}', 'GET /orders/1', '201 "é"']);
});

it('finds each message in a piece that has several, also after a large body', () => {
  const found: string[] = [];
  const large = `PUT /photo HTTP/1.1\r\ncontent-length: 40000\r\n\r\n${'x'.repeat(40_000)}`;
  new TrafficReader((text) => found.push(text)).take(Buffer.from(large + stream.join('')));
  expect(found.map((text) => text.slice(0, 30))).toEqual([
    `PUT /photo ${'x'.repeat(19)}`,
    'POST /orders {"item":3}',
    'GET /orders/1',
    '201 "é"',
  ]);
});

it.each([1000, 9])('describes commands to Redis and their answers, in pieces of %i bytes', (size) => {
  const requests = '*3\r\n$3\r\nset\r\n$4\r\nk4-1\r\n$1\r\n7\r\n*1\r\n$4\r\nPING\r\n';
  const answers = '+OK\r\n*2\r\n$1\r\n7\r\n$-1\r\n:3\r\n-ERR no such key\r\n';
  const found: string[] = [];
  for (const bytes of [requests, answers].map((text) => Buffer.from(text))) {
    const reader = new TrafficReader((text) => found.push(text));
    // The first piece shows which protocol this is.
    reader.take(bytes.subarray(0, 30));
    for (let at = 30; at < bytes.length; at += size) reader.take(bytes.subarray(at, at + size));
  }
  expect(found).toEqual(['set k4-1 7', 'PING', 'OK', 'OK [7 nil]', 'OK 3', 'ERROR ERR no such key']);
});

it('counts the bytes of other protocols', () => {
  const found: string[] = [];
  new TrafficReader((text) => found.push(text)).take(Buffer.from([5, 1, 0]));
  expect(found).toEqual(['3 bytes']);
});

it.each([1000, 11])('describes requests to PostgreSQL and their answers, in pieces of %i bytes', (size) => {
  const greeting = Buffer.concat([int32(8), int32(80_877_103), int32(14), int32(196_608), Buffer.from('user\0\0')]);
  const value = Buffer.concat([int32(1).subarray(2), int32(4), Buffer.from('k4-1')]);
  const requests = Buffer.concat([
    message('P', '', 'SELECT id\n  FROM orders WHERE key = $1', Buffer.alloc(2)),
    message('B', '', '', Buffer.alloc(2), value, Buffer.alloc(2)),
    message('S'),
    message('Q', 'COMMIT'),
  ]);
  const row = Buffer.concat([int32(1).subarray(2), int32(2), Buffer.from('17')]);
  const ready = message('Z', Buffer.from('I'));
  const answers = Buffer.concat([
    ...[message('R', int32(0)), ready, message('D', row), message('C', 'SELECT 1'), ready],
    ...[errorMessage('ERROR', '40001', 'could not serialize'), ready],
  ]);
  const found: string[] = [];
  for (const [first, rest] of [
    [greeting, requests],
    [Buffer.from('N'), answers],
  ] as const) {
    const reader = new TrafficReader((text) => found.push(text));
    const bytes = Buffer.concat([first, rest]);
    for (let at = 0; at < bytes.length; at += size) reader.take(bytes.subarray(at, at + size));
  }
  expect(found).toEqual([
    "SELECT id FROM orders WHERE key = 'k4-1'",
    'COMMIT',
    'OK SELECT 1: 17',
    'ERROR 40001: could not serialize',
  ]);
});
