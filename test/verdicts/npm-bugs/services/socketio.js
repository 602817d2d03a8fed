// A subscriber. If a session was recovered, it must have got each key once. If not, it begins anew,
// as Socket.IO's guide says.
import { serve } from './serve.js';

const { io } = await import(['newest', 'workaround'].includes(process.env.LIB) ? 'socketio-client-newest' : 'socket.io-client');
const seen = [];
const socket = io('http://hub:4000', { transports: ['websocket'] }).on('key', ({ key }) => seen.push(key));
// Events that came before the CONNECT packet wait in this buffer. They have not advanced the
// offset, so the server will send them again.
if (process.env.LIB === 'workaround') socket.io.on('close', () => socket.receiveBuffer.splice(0));
socket.on('connect', () => console.log('connected, recovered:', socket.recovered));
await new Promise((resolve) => socket.once('connect', resolve));
serve({
  request: async ({ key }) => void (await (await fetch(`http://hub:4000/${encodeURIComponent(key)}`)).text()),
  effects: () => seen,
});
