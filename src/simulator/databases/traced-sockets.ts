import type { Socket, Sockets } from '../../base/ports/sockets.ts';
import type { SimulatedMachine } from '../../system/definition.ts';
import { placeOf, type TracedMessage, TrafficReader } from '../tracing/traffic.ts';

/**
 * Wraps a simulated machine's sockets so that their traffic is added to the node's trace and appears in reports. Used for servers that access the
 * simulated sockets directly, such as Redis and PostgreSQL.
 */
export function tracedSockets({ sockets, trace }: Pick<SimulatedMachine, 'sockets' | 'trace'>): Sockets {
  if (trace === null) return sockets;
  const readerOf = (what: TracedMessage['what'], { local, remote }: Socket): TrafficReader => {
    const [from, to] = (what === 'sent' ? [local, remote] : [remote, local]).map(placeOf);
    return new TrafficReader((text) =>
      trace.append(`${JSON.stringify({ time: trace.nowNs(), what, from, to, text })}\n`),
    );
  };
  return {
    ...sockets,
    listen: (port, accept, reach) =>
      sockets.listen(
        port,
        (socket) => {
          const sent = readerOf('sent', socket);
          const received = readerOf('received', socket);
          const write: Socket['write'] = (bytes) => {
            sent.take(bytes);
            socket.write(bytes);
          };
          const observe: Socket['observe'] = (events) =>
            socket.observe({
              ...events,
              received: (bytes) => {
                received.take(bytes);
                events.received(bytes);
              },
            });
          accept(new Proxy(socket, { get: (target, name) => proxied(target, name, { write, observe }) }));
        },
        reach,
      ),
  };
}

function proxied(socket: Socket, name: string | symbol, replaced: Partial<Socket>): unknown {
  const value: unknown = Reflect.get(replaced, name) ?? Reflect.get(socket, name);
  return typeof value === 'function' ? value.bind(socket) : value;
}
