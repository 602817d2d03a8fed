import WebSocket, { WebSocketServer } from 'ws';

new WebSocketServer({ port: 3000 }).on('connection', (socket) => {
  socket.on('message', (data, isBinary) => socket.send(data, { binary: isBinary }));
});
const socket = new WebSocket('ws://127.0.0.1:3000');
socket.on('open', () => {
  socket.send('hello');
  socket.send(Buffer.alloc(100_000));
});
socket.on('message', (data, isBinary) => {
  console.log(isBinary ? data.length : String(data));
  if (isBinary) {
    socket.close(4000, 'enough');
  }
});
socket.on('close', (code, reason) => {
  console.log(code, String(reason));
  process.exit();
});
