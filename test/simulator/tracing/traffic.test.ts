import { expect, it } from 'vitest';
import { encodeError, encodeInt32, encodeMessage } from '../../../src/simulator/tracing/postgres-messages.ts';
import { redactMessage } from '../../../src/simulator/tracing/redact.ts';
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
    for (let offset = 0; offset < bytes.length; offset += size) {
      reader.push(bytes.subarray(offset, offset + size));
    }
  }
  expect(summaries).toEqual(['POST /orders {"item":3}', 'GET /orders/1', '201 "é"']);
});

it('shows a chunked body on one line, without its framing', () => {
  const summaries: string[] = [];
  const response =
    'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n8\r\n17\r\n18\r\n\r\n9\r\ntoken=abc\r\n0\r\n\r\n';
  new TrafficDecoder((text) => summaries.push(text)).push(Buffer.from(response));
  expect(summaries).toEqual(['200 17 18 token=[redacted]']);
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
  const responses = '+OK\r\n*2\r\n$1\r\n7\r\n$-1\r\n:-1\r\n-ERR no such key\r\n';
  const summaries: string[] = [];
  for (const bytes of [requests, responses].map((text) => Buffer.from(text))) {
    const reader = new TrafficDecoder((text) => summaries.push(text));
    // The protocol is detected from the first chunk.
    reader.push(bytes.subarray(0, 30));
    for (let offset = 30; offset < bytes.length; offset += size) {
      reader.push(bytes.subarray(offset, offset + size));
    }
  }
  expect(summaries).toEqual(['set k4-1 7', 'PING', 'OK', 'OK [7 nil]', 'OK -1', 'ERROR ERR no such key']);
});

const postgresReply = (message: Uint8Array) =>
  Buffer.concat([encodeMessage('R', encodeInt32(0)), message, encodeMessage('Z', Buffer.from('I'))]);

it.each<[string, string | Buffer, object]>([
  ['500 unknown bytes', Buffer.alloc(500, 5), { kind: 'opaque' }],
  ['a status', 'HTTP/1.1 503 No\r\n\r\n', { kind: 'http-response', status: 503 }],
  ['a request with dots', 'GET /a...b HTTP/1.1\r\n\r\n', { kind: 'request', isShortened: false }],
  ['a long request', `GET /${'a/'.repeat(99)} HTTP/1.1\r\n\r\n`, { isShortened: true }],
  ['a long argument', `*2\r\n$3\r\nget\r\n$61\r\n${'k'.repeat(61)}\r\n`, { isShortened: true }],
  ['an error of Redis', '-ERR no\r\n', { kind: 'database-error' }],
  ['a stored value that looks like an error', '$5\r\nERROR\r\n', { kind: 'database-result' }],
  ['nil', '$-1\r\n', { effect: 'none' }],
  ['a queued command', '+QUEUED\r\n', { effect: 'queued' }],
  ['an update of no rows', postgresReply(encodeMessage('C', 'UPDATE 0')), { effect: 'none', dataOffset: 11 }],
  ['a rollback', postgresReply(encodeMessage('C', 'ROLLBACK')), { effect: 'rolled-back' }],
  ['a deadlock', postgresReply(encodeError('ERROR', '40P01', 'deadlock')), { sqlState: '40P01' }],
])('tells the content of %s', (_name, message, expected) => {
  const contents: unknown[] = [];
  new TrafficDecoder((_text, content) => contents.push(content)).push(Buffer.from(message));
  expect(contents).toMatchObject([expected]);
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
    for (let offset = 0; offset < bytes.length; offset += size) {
      reader.push(bytes.subarray(offset, offset + size));
    }
  }
  expect(summaries).toEqual([
    "SELECT id FROM orders WHERE key = 'k4-1'",
    'COMMIT',
    'OK SELECT 1: 17',
    'ERROR 40001: could not serialize',
  ]);
});

it.each([
  'GET /?api_key=hunter2&page=2 HTTP/1.1\r\n\r\n',
  'GET /?next=https://ann:hunter2@shop/ HTTP/1.1\r\n\r\n',
  'GET /?key=hunter2hunter2hunter2hunter2 HTTP/1.1\r\n\r\n',
  'GET /reset/eyJhbGciOiJIUzI1NiJ9.hunter2.x HTTP/1.1\r\n\r\n',
  'GET / HTTP/1.1\r\nCookie: a=hunter2\r\nX-API-Key: hunter2\r\nProxy-Authorization: hunter2\r\n\r\n',
  'GET / HTTP/1.1\r\nReferer: http://shop/?access_token=hunter2\r\nX-Upstream: Bearer hunter2hunter2\r\n\r\n',
  'POST / HTTP/1.1\r\nContent-Length: 16\r\n\r\npassword=hunter2',
  'HTTP/1.1 200 OK\r\nContent-Length: 26\r\n\r\n{"accessToken": "hunter2"}',
  '*2\r\n$4\r\nAUTH\r\n$7\r\nhunter2\r\n',
  '*5\r\n$5\r\nhello\r\n$1\r\n3\r\n$4\r\nAUTH\r\n$3\r\nann\r\n$7\r\nhunter2\r\n',
  'GET / HTTP/1.1\r\nX-Pass: hunter2\r\nX-Passphrase: hunter2\r\nX-Db: postgres://u:1/a@hunter2@h/db\r\n\r\n',
  ...[
    '{"tokens":["a]","hunter2"]}',
    '{"credentials":{"a":{},"value":"hunter2"}}',
    '{"user.password":"a\\",hunter2',
    '{"key":"sk_live_hunter2hunter2"}',
    JSON.stringify({ body: JSON.stringify({ dbPass: 'a",hunter2' }) }),
  ].map((body) => `POST / HTTP/1.1\r\nContent-Length: ${body.length}\r\n\r\n${body}`),
])('redacts the credentials in %j', (message) => {
  const stored: unknown[] = [];
  new TrafficDecoder((text, _content, _call, headers) => stored.push(text, headers)).push(Buffer.from(message));
  expect(JSON.stringify(stored)).toContain('[redacted]');
  expect(JSON.stringify(stored)).not.toContain('hunter2');
});

it('keeps the keys that explain bugs', () => {
  const stored: unknown[] = [];
  const key = '6f1c2a7e-52b0-4c1e-9d55-0b6f3c1d8e42';
  const message = `GET /?key=k1-3&author=ann HTTP/1.1\r\nIdempotency-Key: ${key}\r\n\r\n`;
  new TrafficDecoder((text, _content, _call, headers) => stored.push(text, headers)).push(Buffer.from(message));
  expect(stored).toEqual(['GET /?key=k1-3&author=ann', [['Idempotency-Key', key]]]);
});

it('redacts a number, and keeps what follows it', () => {
  const rest = '"id":17,"tokens":3,"authorized":false,"url":"http://shop:80/@ann"}';
  expect(redactMessage(`{"password":73737373,${rest}`)).toBe(`{"password":"[redacted]",${rest}`);
});
