import { Server } from 'socket.io';
import { io } from 'socket.io-client';

new Server(3000).on('connection', (socket) => {
  socket.on('add', (a, b, done) => done(a + b));
});
const socket = io('http://127.0.0.1:3000');
socket.on('connect', async () => {
  console.log(await socket.emitWithAck('add', 1, 2));
  if (socket.io.engine.transport.name === 'polling') {
    await new Promise((done) => socket.io.engine.once('upgrade', done));
  }
  console.log(socket.io.engine.transport.name, await socket.emitWithAck('add', 3, 4));
  process.exit();
});
