// node real/graphile-rejection.js PORT   (no simulator: a real PostgreSQL on 127.0.0.1:PORT, user postgres, no password)
// Expected: a retry, or an error by runner.promise. Comes: "unhandled rejection", which ends a
// process that has no handler.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { run } from 'graphile-newest';

let armed = false;
const proxy = createServer((near) => {
  const far = connect(process.argv[2], '127.0.0.1').on('error', () => {});
  far.pipe(near.on('error', () => {}));
  near.on('data', (bytes) =>
    armed && /delete from/i.test(bytes) ? ((armed = false), near.resetAndDestroy(), far.destroy()) : far.write(bytes),
  );
}).listen(0, '127.0.0.1');
await once(proxy, 'listening');
process.on('unhandledRejection', (error) => (console.log('unhandled rejection:', error.message), process.exit(1)));
const runner = await run({
  connectionString: `postgres://postgres@127.0.0.1:${proxy.address().port}/postgres`,
  taskList: { work: () => void (armed = true) },
});
runner.promise.catch((error) => (console.log('runner.promise:', error.message), process.exit()));
await runner.addJob('work', {});
setTimeout(() => (console.log('survived'), process.exit()), 10_000);
