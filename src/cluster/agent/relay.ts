// Forwards client connections into the pod when the pod's address is unreachable from outside. The
// relay speaks HTTP/2 over stdin and stdout, and opens one connection per CONNECT request. It exits
// when stdin closes.

import { constants, createServer, type ServerHttp2Stream } from 'node:http2';
import { connect } from 'node:net';
import { duplexOf, pipeBothWays } from './pipe.ts';

const transport = duplexOf(process.stdin, process.stdout);
transport.on('error', () => process.exit());
transport.on('close', () => process.exit());

createServer()
  .on('stream', (stream: ServerHttp2Stream, headers) => {
    const { hostname, port } = new URL(`tcp://${headers[constants.HTTP2_HEADER_AUTHORITY]}`);
    const socket = connect({ host: hostname, port: Number(port), allowHalfOpen: true });
    pipeBothWays(socket, stream);
    socket.once('connect', () => {
      if (!stream.destroyed) {
        stream.respond();
      }
    });
  })
  .on('sessionError', () => undefined)
  .emit('connection', transport);
