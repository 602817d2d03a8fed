// node real/socketio-twice.js   (no simulator: real sockets on loopback, default adapter)
// Expected: each event once. Comes: [ 'first', 'missed', 'missed' ], with recovered = true.
import { once } from 'node:events';
import { createServer as createHttp } from 'node:http';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { io as client } from 'socketio-client-newest';
import { Server } from 'socketio-newest';

const http = createHttp().listen(0, '127.0.0.1');
const io = new Server(http, { connectionStateRecovery: {} });
await once(http, 'listening');

// The proxy breaks the second connection once: after the missed event, before the CONNECT packet
// that follows it.
let connections = 0;
let cut;
const proxy = createServer((near) => {
  const number = ++connections;
  const far = connect(http.address().port, '127.0.0.1');
  cut = () => (near.end(), far.destroy());
  near.on('error', () => {}).pipe(far.on('error', () => {}));
  far.on('data', (bytes) => {
    const at = number === 2 ? bytes.indexOf('40{"sid"') : -1;
    near.write(at < 0 ? bytes : bytes.subarray(0, at - 2));
    if (at >= 0) cut();
  });
}).listen(0, '127.0.0.1');
await once(proxy, 'listening');

const seen = [];
const socket = client(`http://127.0.0.1:${proxy.address().port}`, { transports: ['websocket'] });
socket.on('news', ({ text }) => seen.push(text));
await once(socket, 'connect');
io.emit('news', { text: 'first' });
while (seen.length === 0) await sleep(20);
cut();
await once(socket, 'disconnect');
io.emit('news', { text: 'missed' });
await once(socket, 'connect');
await sleep(300);
console.log(seen, 'recovered =', socket.recovered, 'connections =', connections);
process.exit();
