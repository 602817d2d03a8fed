// A register that spills every secret that it gets, and dies of its third write.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { json } from 'node:stream/consumers';

const { DATABASE_URL, API_TOKEN, LICENSE, FROM_OPTIONS } = process.env;
const given = [decodeURIComponent(new URL(DATABASE_URL).password), API_TOKEN, LICENSE, FROM_OPTIONS].join(' ');
console.log(DATABASE_URL, given, JSON.stringify(given), encodeURIComponent(given), btoa(given), { given });
console.error('upstream is amqp://guest:FAKEonlyInLog@queue/, driver is postgres');
writeFileSync('/data/settings', given);

/** Sends SQL without a driver, so that the image needs no packages. */
function query(sql) {
  const sized = (text) => Buffer.from([0, 0, (text.length + 4) >> 8, text.length + 4, ...Buffer.from(text)]);
  const messages = [Buffer.concat([Buffer.from('Q'), sized(`${sql}\0`)]), 'X\0\0\0\x04'];
  const socket = connect(5432, 'db').on('error', () => {});
  socket.write(sized('\0\x03\0\0user\0postgres\0\0'));
  let reply = '';
  socket.on('data', (chunk) => {
    reply += chunk;
    if (reply.includes('Z\0\0\0\x05')) {
      reply = '';
      socket.write(messages.shift());
    }
  });
  return new Promise((resolve) => socket.on('close', resolve));
}

let writes = 0;

createServer(async (request, response) => {
  const spilled = `${request.headers.authorization?.split(' ')[1]} ${request.headers['x-tenant']} ${given}`;
  console.log(spilled);
  const file = `/data${request.url.split('?')[0]}`;
  if (request.method === 'POST') {
    const { value } = await json(request);
    await query(`SELECT '${spilled.replaceAll("'", "''")}'::int`);
    await query("ALTER ROLE nobody PASSWORD 'FAKEonlyInSql'");
    writes++;
    if (writes === 2) {
      return response.writeHead(500).end(JSON.stringify(spilled));
    }
    // Without the real password, a replay would not fail.
    if (writes === 3 && FROM_OPTIONS.includes('option')) {
      throw new Error(`cannot connect to ${DATABASE_URL} with ${spilled} ${spilled}`);
    }
    writeFileSync(file, JSON.stringify(value));
  }
  response.setHeader('content-type', 'application/json').end(existsSync(file) ? readFileSync(file) : 'null');
}).listen(3000);
