import { tryConnection } from './connection.ts';
import { loadMeter } from './load.ts';
import type { NodeProcesses } from './processes.ts';
import type { AgentHandlers } from './protocol.ts';
import { usageSampler } from './usage.ts';

/**
 * Returns the agent's handlers for the requests that signal the node's processes, inspect them and
 * measure their load. They work only if the agent shares the node's PID namespace.
 */
export function processHandlers(processes: NodeProcesses): AgentHandlers<'signal' | 'observe' | 'load'> {
  const load = loadMeter(() => processes.threads());
  const takeUsage = usageSampler(() => processes.pids().map((pid) => `/proc/${pid}`));
  return {
    signal: ({ signal }) => processes.signal(signal),
    observe: async ({ address, port, waitMs }) => ({
      process: processes.inspect(),
      connection: await tryConnection(address, port, waitMs),
    }),
    load: async () => ({ ...load.takeSample(), usage: takeUsage() }),
  };
}
