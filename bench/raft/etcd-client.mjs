import { connect } from 'node:net';

/**
 * A client of etcd with one connection and one Put in flight: etcdserverpb.KV/Put by gRPC, on
 * HTTP/2 frames (RFC 9113) that are written here, and headers (RFC 7541) as every gRPC client sends
 * them: whole the first time, by their index afterwards. A client library would cost more of the
 * CPUs than the servers can spare: with @grpc/grpc-js etcd shows less than a third of these
 * operations at 64 clients on two CPUs. This one costs about 60 µs a Put where ours costs 30 a
 * message: etcd sends a ping before each response (grpc-go, to learn the bandwidth), which is one
 * read more. Its acknowledgement leaves with the next Put.
 */
const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const frameTypes = { data: 0, headers: 1, resetStream: 3, settings: 4, ping: 6, goAway: 7, windowUpdate: 8 };
const flags = { ack: 1, endStream: 1, endHeaders: 4 };
const frameHeaderBytes = 9;
/** The default flow-control window (RFC 9113, section 6.5.2). */
const firstWindowBytes = 65_535;
const maxFrameBytes = 16_384;
const initialWindowSetting = 4;

export function etcdClient({ host, port }, name, value, { opened, onResponse, broken }) {
  const socket = connect({ host, port, noDelay: true });
  const put = putRequest(name, value);
  const shortHeaders = Buffer.from([0x83, 0x86, 0xc1, 0xc0, 0xbf, 0xbe]);
  let headers = firstHeaders(`${host}:${port}`);
  /**
   * The server's flow-control windows: for the connection, for each new stream, and for the current
   * stream.
   */
  let connectionWindow = firstWindowBytes;
  let streamWindow = firstWindowBytes;
  let window = 0;
  let sent = put.length;
  let stream = -1;
  let succeeded = false;
  let acknowledgement = null;

  /** Returns frames for as much of the message as flow control allows. */
  const nextFrames = () => {
    const frames = [];
    while (sent < put.length && Math.min(window, connectionWindow) > 0) {
      const length = Math.min(maxFrameBytes, put.length - sent, window, connectionWindow);
      const isLast = sent + length === put.length;
      frames.push(frame(frameTypes.data, isLast ? flags.endStream : 0, stream, put.subarray(sent, sent + length)));
      sent += length;
      window -= length;
      connectionWindow -= length;
    }
    return frames;
  };

  socket.on('connect', () => {
    socket.write(preface);
    socket.write(frame(frameTypes.settings, 0, 0, settings()));
    socket.write(frame(frameTypes.windowUpdate, 0, 0, u32(2 ** 30)));
    opened();
  });
  socket.on('error', broken);
  socket.on(
    'data',
    frameReader((type, flag, onStream, body) => {
      switch (type) {
        case frameTypes.data:
          // A server responds to a unary call with a message only on success (gRPC over HTTP/2,
          // "Responses").
          succeeded = true;
          return;
        case frameTypes.headers:
          if ((flag & flags.endStream) === 0) {
            return;
          }
          onResponse(succeeded);
          return;
        case frameTypes.settings:
          if ((flag & flags.ack) !== 0) {
            return;
          }
          for (let at = 0; at < body.length; at += 6) {
            if (body.readUInt16BE(at) !== initialWindowSetting) {
              continue;
            }
            window += body.readUInt32BE(at + 2) - streamWindow;
            streamWindow = body.readUInt32BE(at + 2);
          }
          socket.write(frame(frameTypes.settings, flags.ack, 0, Buffer.alloc(0)));
          return;
        case frameTypes.windowUpdate:
          if (onStream === 0) {
            connectionWindow += body.readUInt32BE(0);
          } else if (onStream === stream) {
            window += body.readUInt32BE(0);
          }
          if (sent < put.length) {
            socket.write(Buffer.concat(nextFrames()));
          }
          return;
        case frameTypes.ping:
          if ((flag & flags.ack) === 0) {
            acknowledgement = frame(frameTypes.ping, flags.ack, 0, body);
          }
          return;
        case frameTypes.resetStream:
        case frameTypes.goAway:
          broken(new Error(`etcd ended stream ${onStream}`));
          return;
      }
    }),
  );
  return {
    send: () => {
      stream += 2;
      succeeded = false;
      window = streamWindow;
      sent = 0;
      const first = acknowledgement === null ? [] : [acknowledgement];
      socket.write(
        Buffer.concat([...first, frame(frameTypes.headers, flags.endHeaders, stream, headers), ...nextFrames()]),
      );
      acknowledgement = null;
      headers = shortHeaders;
    },
    close: () => socket.destroy(),
  };
}

/**
 * Each of the last four goes into the dynamic table, where the first of them then has index 65 and
 * the last 62.
 */
function firstHeaders(authority) {
  const literal = (start, text) => [...start, text.length, ...Buffer.from(text)];
  return Buffer.from([
    0x83, // :method POST
    0x86, // :scheme http
    ...literal([0x44], '/etcdserverpb.KV/Put'),
    ...literal([0x41], authority),
    ...literal([0x5f], 'application/grpc'),
    ...literal(literal([0x40], 'te'), 'trailers'),
  ]);
}

/** PutRequest { key = 1; value = 2 }, behind the five bytes that gRPC puts before a message. */
function putRequest(key, value) {
  const field = (number, bytes) => Buffer.concat([Buffer.from([(number << 3) | 2, ...varint(bytes.length)]), bytes]);
  const message = Buffer.concat([field(1, Buffer.from(key)), field(2, value)]);
  return Buffer.concat([Buffer.from([0]), u32(message.length), message]);
}

/** No dynamic table for what the server sends: nobody reads its headers. */
function settings() {
  const headerTableSize = Buffer.from([0, 1]);
  return Buffer.concat([headerTableSize, u32(0)]);
}

function frame(type, flag, stream, body) {
  const header = Buffer.from([0, 0, 0, type, flag, 0, 0, 0, 0]);
  header.writeUIntBE(body.length, 0, 3);
  header.writeUInt32BE(stream, 5);
  return Buffer.concat([header, body]);
}

function frameReader(take) {
  let left = Buffer.alloc(0);
  return (chunk) => {
    const bytes = left.length === 0 ? chunk : Buffer.concat([left, chunk]);
    let at = 0;
    while (bytes.length - at >= frameHeaderBytes) {
      const end = at + frameHeaderBytes + bytes.readUIntBE(at, 3);
      if (end > bytes.length) {
        break;
      }
      take(bytes[at + 3], bytes[at + 4], bytes.readUInt32BE(at + 5), bytes.subarray(at + frameHeaderBytes, end));
      at = end;
    }
    left = bytes.subarray(at);
  };
}

function varint(number) {
  return number < 0x80 ? [number] : [(number & 0x7f) | 0x80, ...varint(number >>> 7)];
}

function u32(number) {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(number);
  return bytes;
}
