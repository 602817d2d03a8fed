import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ClusterInfo, ResponseError, type TestedNode } from 'raft-chaos';
import { expect, onTestFinished } from 'vitest';
import { clients } from '../../systems/maelstrom/clients.ts';
import system from '../../systems/maelstrom.ts';
import { freePort } from '../cli/command-line.ts';
import { root } from '../support/pages.ts';

export const patience = { timeout: 20_000 };
export const fixture = (name: string) => [process.execPath, join(root, 'test/verdicts/accuracy/maelstrom', name)];

export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export function clusterOf(names: readonly string[]): ClusterInfo {
  const nodes = names.map((name) => ({ name, host: '127.0.0.1' }));
  return { id: crypto.randomUUID(), nodes, dependencies: [], seed: 1, options: { topology: 'grid' } };
}

/** Describes bridges on this machine. Each has a `start` function, and a handle for clients. */
export async function bridges(command: readonly string[], names: readonly string[]) {
  const cluster = clusterOf(names);
  const nodes = await Promise.all(cluster.nodes.map(async (node) => ({ ...node, port: await freePort() })));
  const create = async (name: string) => {
    const port = await freePort();
    const dataFolder = temporaryFolder();
    const post = async (path: string, body?: unknown) => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST', body: JSON.stringify(body) });
      if (!response.ok) {
        throw new ResponseError(path, response.status, await response.text());
      }
      return response.json();
    };
    const node = { name, host: '127.0.0.1', port, get: post, post } as unknown as TestedNode;
    const config = { self: name, nodes, port, command, dataFolder, stateFile: join(dataFolder, 'state') };
    const start = () => {
      const child = spawn(process.execPath, [join(root, 'systems/maelstrom/bridge/main.mjs'), JSON.stringify(config)]);
      onTestFinished(async () => {
        if (child.kill('SIGKILL')) {
          await once(child, 'exit');
        }
      });
      return child;
    };
    const ready = () => expect.poll(async () => system.ready?.node?.(node as never, cluster), patience).toBe(null);
    return { node, start, ready, dataFolder };
  };
  const [first, ...others] = await Promise.all(names.map(create));
  if (first === undefined) {
    throw new Error('no nodes');
  }
  return { cluster, first, last: others.at(-1) ?? first };
}

interface SetClient {
  add(element: number): Promise<unknown>;
  read(): Promise<number[]>;
}

export const openBroadcast = async (node: TestedNode, cluster: ClusterInfo) =>
  (await clients['maelstrom-broadcast']?.(node, cluster)) as SetClient;
