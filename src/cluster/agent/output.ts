import { constants, statSync, writeSync } from 'node:fs';
import { openFile } from '../../base/real/open-file.ts';
import type { NodeProcesses } from './processes.ts';
import type { AgentHandlers } from './protocol.ts';

export function outputHandlers(processes: NodeProcesses): AgentHandlers<'endLines'> {
  return {
    endLines: async () => {
      const pid = processes.inspect()?.pid;
      for (const stream of pid === undefined ? [] : [1, 2]) {
        writeLineBreak(`/proc/${pid}/fd/${stream}`);
      }
      return null;
    },
  };
}

function writeLineBreak(path: string): void {
  try {
    // Only a pipe leads to the engine. A file may be the node's own.
    if (statSync(path).isFIFO()) {
      using pipe = openFile(path, constants.O_WRONLY | constants.O_NONBLOCK);
      writeSync(pipe.fd, '\n');
    }
  } catch {
    // The process has exited or closed the stream, and so the engine has ended its last line.
  }
}
