import type { Socket, Sockets } from '../../base/ports/sockets.ts';
import type { SimulatedMachine } from '../../system/simulated-machine.ts';
import { createTraceDecoder } from '../tracing/traffic.ts';

/**
 * Wraps a simulated machine's sockets so that their traffic is added to the node's trace and
 * appears in reports. Used for servers that access the simulated sockets directly, such as Redis
 * and PostgreSQL.
 */
export function traceSockets({ sockets, trace }: Pick<SimulatedMachine, 'sockets' | 'trace'>): Sockets {
  if (trace === null) {
    return sockets;
  }

  const traceSocket = (socket: Socket): Socket => {
    const sent = createTraceDecoder(trace, 'sent', socket);
    const received = createTraceDecoder(trace, 'received', socket);
    const { write, observe } = socket;
    socket.write = (bytes) => {
      sent.push(bytes);
      write.call(socket, bytes);
    };
    socket.observe = (events) =>
      observe.call(socket, {
        ...events,
        received: (bytes) => {
          received.push(bytes);
          events.received(bytes);
        },
      });
    return socket;
  };

  return {
    ...sockets,
    listen: (port, accept, scope) => sockets.listen(port, (socket) => accept(traceSocket(socket)), scope),
  };
}
