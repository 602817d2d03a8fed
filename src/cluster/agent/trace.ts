import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import type { NodeProcesses } from './processes.ts';
import type { AgentHandlers } from './protocol.ts';

export function traceHandlers(processes: NodeProcesses): AgentHandlers<'readTrace'> {
  return {
    readTrace: async ({ start, maxBytes }) => {
      // In Kubernetes, the agent does not see the node's processes, but mounts its volumes.
      for (const root of [...processes.pids().map((pid) => `/proc/${pid}/root`), '']) {
        const file = createReadStream(`${root}/data/trace.jsonl`, { start, end: start + maxBytes - 1 });
        const bytes = await buffer(file).catch(() => null);
        if (bytes !== null) {
          return bytes.toString('base64');
        }
      }
      return null;
    },
  };
}
