import { expect, it } from 'vitest';
import { encodeError, encodeInt32, encodeMessage } from '../../../src/simulator/tracing/postgres-messages.ts';
import { TrafficDecoder } from '../../../src/simulator/tracing/traffic.ts';

const stream = [
  'POST /orders HTTP/1.1\r\nHost: n2\r\nContent-Length: 10\r\n\r\n{"item":3}',
  'GET /orders/1 HTTP/1.1\r\nHost: n2\r\n\r\n',
  'HTTP/1.1 201 Created\r\ncontent-length: 4\r\n\r\n"é"',
];

it.each([30, 50, 1000])('decodes HTTP messages in chunks of %i bytes', (size) => {
  const summaries: string[] = [];
  const reader = new TrafficDecoder((text) => summaries.push(text));
  for (const message of stream) {
    const bytes = Buffer.from(message);
    for (let offset = 0; offset < bytes.length; offset += size) reader.push(bytes.subarray(offset, offset + size));
  }
  expect(summaries).toEqual(['POST /orders {"item":3}', 'GET /orders/1', '201 "é"']);
});

it('decodes several messages in one chunk, even after a large body', () => {
  const summaries: string[] = [];
  const large = `PUT /photo HTTP/1.1\r\ncontent-length: 40000\r\n\r\n${'x'.repeat(40_000)}`;
  new TrafficDecoder((text) => summaries.push(text)).push(Buffer.from(large + stream.join('')));
  expect(summaries.map((text) => text.slice(0, 30))).toEqual([
    `PUT /photo ${'x'.repeat(19)}`,
    'POST /orders {"item":3}',
    'GET /orders/1',
    '201 "é"',
  ]);
});

it.each([1000, 9])('decodes Redis commands and replies in chunks of %i bytes', (size) => {
  const requests = '*3\r\n$3\r\nset\r\n$4\r\nk4-1\r\n$1\r\n7\r\n*1\r\n$4\r\nPING\r\n';
  const responses = '+OK\r\n*2\r\n$1\r\n7\r\n$-1\r\n:3\r\n-ERR no such key\r\n';
  const summaries: string[] = [];
  for (const bytes of [requests, responses].map((text) => Buffer.from(text))) {
    const reader = new TrafficDecoder((text) => summaries.push(text));
    // The protocol is detected from the first chunk.
    reader.push(bytes.subarray(0, 30));
    for (let offset = 30; offset < bytes.length; offset += size) reader.push(bytes.subarray(offset, offset + size));
  }
  expect(summaries).toEqual(['set k4-1 7', 'PING', 'OK', 'OK [7 nil]', 'OK 3', 'ERROR ERR no such key']);
});

it('counts the bytes of other protocols', () => {
  const summaries: string[] = [];
  new TrafficDecoder((text) => summaries.push(text)).push(Buffer.from([5, 1, 0]));
  expect(summaries).toEqual(['3 bytes']);
});

it.each([1000, 11])('decodes PostgreSQL requests and responses in chunks of %i bytes', (size) => {
  const greeting = Buffer.concat([
    encodeInt32(8),
    encodeInt32(80_877_103),
    encodeInt32(14),
    encodeInt32(196_608),
    Buffer.from('user\0\0'),
  ]);
  const value = Buffer.concat([encodeInt32(1).subarray(2), encodeInt32(4), Buffer.from('k4-1')]);
  const requests = Buffer.concat([
    encodeMessage('P', '', 'SELECT id\n  FROM orders WHERE key = $1', Buffer.alloc(2)),
    encodeMessage('B', '', '', Buffer.alloc(2), value, Buffer.alloc(2)),
    encodeMessage('S'),
    encodeMessage('Q', 'COMMIT'),
  ]);
  const row = Buffer.concat([encodeInt32(1).subarray(2), encodeInt32(2), Buffer.from('17')]);
  const ready = encodeMessage('Z', Buffer.from('I'));
  const responses = Buffer.concat([
    ...[encodeMessage('R', encodeInt32(0)), ready, encodeMessage('D', row), encodeMessage('C', 'SELECT 1'), ready],
    ...[encodeError('ERROR', '40001', 'could not serialize'), ready],
  ]);
  const summaries: string[] = [];
  for (const [first, rest] of [
    [greeting, requests],
    [Buffer.from('N'), responses],
  ] as const) {
    const reader = new TrafficDecoder((text) => summaries.push(text));
    const bytes = Buffer.concat([first, rest]);
    for (let offset = 0; offset < bytes.length; offset += size) reader.push(bytes.subarray(offset, offset + size));
  }
  expect(summaries).toEqual([
    "SELECT id FROM orders WHERE key = 'k4-1'",
    'COMMIT',
    'OK SELECT 1: 17',
    'ERROR 40001: could not serialize',
  ]);
});
