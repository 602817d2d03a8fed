import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SimNode } from './sim-node.ts';

/** Writes each node's output and trace to `directory/<node>/`. This is the only part of a simulation that writes real files. */
export function collectNodes(nodes: Iterable<SimNode>, directory: string): void {
  for (const { name, log, trace } of nodes) {
    mkdirSync(join(directory, name), { recursive: true });
    writeFileSync(join(directory, name, 'stdout.log'), log);
    writeFileSync(join(directory, name, 'trace.jsonl'), trace);
  }
}
