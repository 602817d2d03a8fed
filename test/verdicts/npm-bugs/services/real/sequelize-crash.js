// node real/sequelize-crash.js PORT   (no simulator: a real PostgreSQL on 127.0.0.1:PORT, user postgres, no password)
// Expected: the query rejects, and "survived". Comes: an uncaught "Connection terminated
// unexpectedly".
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { Sequelize } from 'sequelize-old';

const proxy = createServer((near) => {
  const far = connect(process.argv[2], '127.0.0.1').on('error', () => {});
  far.pipe(near.on('error', () => {}));
  near.on('data', (bytes) => (/client_min_messages/.test(bytes) ? near.resetAndDestroy() : far.write(bytes)));
}).listen(0, '127.0.0.1');
await once(proxy, 'listening');
const db = new Sequelize(`postgres://postgres@127.0.0.1:${proxy.address().port}/postgres`, { logging: false });
await db.transaction((transaction) => db.query('SELECT 42', { transaction })).catch((error) => console.log('rejected:', error.message));
setTimeout(() => (console.log('survived'), process.exit()), 1000);
