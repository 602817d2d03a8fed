// unshare --net node real/ioredis-handshake.js KEEP_ALIVE_MS   (no simulator; needs redis-server)
// Redis loses power during a client's handshake, and restarts. Expected: PONG. With the default of
// 0, the client waits on the half-open connection, and queues its commands instead of sending them.
import { execSync, spawn } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';

if (Object.keys(networkInterfaces()).length > 0) {
  throw new Error('this takes the loopback interface down, so run it under `unshare --net`');
}
const startRedis = () => spawn('redis-server', ['--save', '']);

execSync('ip link set lo up');
const first = startRedis();
await sleep(1000);
first.kill('SIGSTOP'); // as if it were loading its data
const redis = new Redis({ keepAlive: Number(process.argv[2]) }).on('error', () => {});
await sleep(1000);

execSync('ip link set lo down'); // a machine without power sends no reset
first.kill('SIGKILL');
await sleep(500);
execSync('ip link set lo up');
const second = startRedis();

console.log(await Promise.race([redis.ping(), sleep(40_000, 'hangs')]));
second.kill();
process.exit();
