import { readSync } from 'node:fs';
import { traceFile } from '../../base/harness-files.ts';
import { openFile } from '../../base/real/open-file.ts';
import type { NodeProcesses } from './processes.ts';
import type { AgentHandlers } from './protocol.ts';

export function traceHandlers(processes: NodeProcesses): AgentHandlers<'readTrace'> {
  /** The node's processes are listed again only if none of these has the trace. */
  let roots: readonly string[] = [];
  return {
    readTrace: async ({ start, maxBytes }) => {
      const text = readTrace(roots, start, maxBytes);
      if (text !== null) {
        return text;
      }
      // In Kubernetes, the agent does not see the node's processes, but mounts its volumes.
      roots = [...processes.pids().map((pid) => `/proc/${pid}/root`), ''];
      return readTrace(roots, start, maxBytes);
    },
  };
}

/** The bytes were just written, so a synchronous read does not wait for the disk. */
function readTrace(roots: readonly string[], start: number, maxBytes: number): string | null {
  const bytes = Buffer.allocUnsafe(maxBytes);
  for (const root of roots) {
    try {
      using file = openFile(`${root}${traceFile}`, 'r');
      return bytes.toString('base64', 0, readSync(file.fd, bytes, 0, maxBytes, start));
    } catch {
      // The process has exited, or has no trace.
    }
  }
  return null;
}
