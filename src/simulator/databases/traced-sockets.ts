import type { Socket, Sockets } from '../../base/ports/sockets.ts';
import type { SimulatedMachine } from '../../system/definition.ts';
import { createTraceDecoder } from '../tracing/traffic.ts';

/**
 * Wraps a simulated machine's sockets so that their traffic is added to the node's trace and appears in reports. Used for servers that access the
 * simulated sockets directly, such as Redis and PostgreSQL.
 */
export function traceSockets({ sockets, trace }: Pick<SimulatedMachine, 'sockets' | 'trace'>): Sockets {
  if (trace === null) return sockets;
  return {
    ...sockets,
    listen: (port, accept, scope) =>
      sockets.listen(
        port,
        (socket) => {
          const sent = createTraceDecoder(trace, 'sent', socket);
          const received = createTraceDecoder(trace, 'received', socket);
          const write: Socket['write'] = (bytes) => {
            sent.push(bytes);
            socket.write(bytes);
          };
          const observe: Socket['observe'] = (events) =>
            socket.observe({
              ...events,
              received: (bytes) => {
                received.push(bytes);
                events.received(bytes);
              },
            });
          accept(new Proxy(socket, { get: (target, name) => getBoundProperty(target, name, { write, observe }) }));
        },
        scope,
      ),
  };
}

function getBoundProperty(socket: Socket, name: string | symbol, overrides: Partial<Socket>): unknown {
  const value: unknown = Reflect.get(overrides, name) ?? Reflect.get(socket, name);
  return typeof value === 'function' ? value.bind(socket) : value;
}
