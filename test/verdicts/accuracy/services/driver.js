// Gets IDs from id-store.js through a handwritten driver and pool. Each `bad-` style mishandles one
// kind of connection reset.
import { connect } from 'node:net';
import { serve } from './serve.js';

const { STYLE } = process.env;
const idle = new Set();
/** Connections are opened one at a time. */
let opening = Promise.resolve();

/** Sends a line, and resolves to the line that responds to it. */
function exchange(socket, line) {
  return new Promise((resolve, reject) => {
    let text = '';
    const onData = (chunk) => {
      text += chunk;
      if (!text.endsWith('\n')) {
        return;
      }
      socket.off('data', onData).off('error', onError);
      resolve(text);
    };
    // `bad-partial` takes the part that has arrived for the whole response.
    const onError = (error) => (STYLE === 'bad-partial' && text !== '' ? resolve(text) : reject(error));
    socket.on('data', onData).on('error', onError).write(line);
  });
}

async function open() {
  const socket = connect(4000, 'store');
  // Without a listener, the reset of an idle connection ends the process.
  if (STYLE !== 'bad-idle') {
    socket.on('error', () => idle.delete(socket));
  }
  // FIN raises no error, so `bad-fin` waits for the rest of a response for ever, as http-proxy does.
  socket.on('end', () => {
    idle.delete(socket);
    if (STYLE !== 'bad-fin') {
      socket.destroy(new Error('the store closed the connection'));
    }
  });
  await exchange(socket, 'HELLO\n');
  return socket;
}

function openInTurn() {
  // `bad-handshake` keeps the rejection of one failed handshake in the chain, so it never connects
  // again.
  opening = STYLE === 'bad-handshake' ? opening.then(open) : opening.then(open, open);
  return opening;
}

// As a pool's `end` does, the shutdown waits for the connections that are in use.
let inUse = 0;
if (STYLE === 'ok-graceful' || STYLE === 'bad-leak') {
  process.on('SIGTERM', () => setInterval(() => inUse === 0 && process.exit(0), 100));
}

serve({
  async generate() {
    const socket = [...idle].at(-1) ?? (await openInTurn());
    idle.delete(socket);
    inUse += 1;
    const id = await exchange(socket, 'NEXT\n').catch((error) => {
      inUse -= STYLE === 'bad-leak' ? 0 : 1;
      throw error;
    });
    inUse -= 1;
    if (!socket.destroyed) {
      idle.add(socket);
    }
    return id;
  },
});
