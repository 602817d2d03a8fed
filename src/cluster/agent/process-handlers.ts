import { tryConnection } from './connection.ts';
import { loadMeter } from './load.ts';
import type { NodeProcesses } from './processes.ts';
import type { AgentHandlers } from './protocol.ts';

/** The handlers that need to share a PID namespace with the node. */
export function processHandlers(processes: NodeProcesses): AgentHandlers<'signal' | 'observe' | 'load'> {
  const load = loadMeter(() => processes.threads());
  return {
    signal: ({ signal }) => processes.signal(signal),
    observe: async ({ address, port, waitMs }) => {
      const [process, connection] = await Promise.all([processes.inspect(), tryConnection(address, port, waitMs)]);
      return { process, connection };
    },
    load: async () => load.takeSample(),
  };
}
