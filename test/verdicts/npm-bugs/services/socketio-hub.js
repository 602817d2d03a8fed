// The Socket.IO server. It announces each key to all subscribers.
import { createServer } from 'node:http';
import Redis from 'ioredis';

const isNewest = ['newest', 'workaround'].includes(process.env.LIB); // these have the default adapter
const { Server } = await import(isNewest ? 'socketio-newest' : 'socket.io');
const { createAdapter } = isNewest ? {} : await import(`streams-adapter-${process.env.LIB}`);
const http = createServer((request, response) =>
  response.end(void io.emit('key', { key: decodeURIComponent(request.url.slice(1)) })),
);
const io = new Server(http, {
  ...(createAdapter && { adapter: createAdapter(new Redis({ host: 'cache' }).on('error', () => {})) }),
  connectionStateRecovery: {},
});
http.listen(4000);
