// Answers each line with a line: `HELLO` with `OK`, and any other with a new ID.
import { createServer } from 'node:net';

let last = 0;
createServer((socket) => {
  socket.on('error', () => undefined);
  socket.on('data', (line) => socket.write(String(line) === 'HELLO\n' ? 'OK\n' : `id-${++last}\n`));
}).listen(process.env.PORT);
