import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type Docker from 'dockerode';
import { loadScaledDeadline } from '../../../src/base/real/load-scaling.ts';
import { connectEngine, labelNames } from '../../../src/cluster/docker/engine.ts';

export const log = (line: string): void => console.info(line);

export function newRunId(): string {
  return `test-${randomBytes(4).toString('hex')}`;
}

/** Repeats `probe` until it returns something. Errors are ignored. Load extends the limit. */
export async function until<T>(what: string, limitMs: number, probe: () => Promise<T | null>): Promise<T> {
  for (const deadline = loadScaledDeadline(limitMs); ; await new Promise((resolve) => setTimeout(resolve, 50))) {
    const found = await probe().catch(() => null);
    if (found !== null) {
      return found;
    }
    if (deadline.isExpired()) {
      throw new Error(`not within ${limitMs} ms: ${what}`);
    }
  }
}

/** The names of all containers, volumes and networks of a run, or of all runs. */
export async function leftovers(docker: Docker, runId?: string): Promise<string[]> {
  const filters = { label: [runId === undefined ? labelNames.run : `${labelNames.run}=${runId}`] };
  const containers = await docker.listContainers({ all: true, filters });
  const networks = await docker.listNetworks({ filters });
  const { Volumes } = await docker.listVolumes({ filters });
  return [
    ...containers.flatMap((container) => container.Names),
    ...networks.map((network) => network.Name),
    ...(Volumes ?? []).map((volume) => volume.Name),
  ];
}

/** The processes on this machine that have the run's id in their arguments. */
export function processesOf(runId: string): { pid: number; command: string }[] {
  const table = execFileSync('ps', ['-A', '-ww', '-o', 'pid=', '-o', 'args='], { encoding: 'utf8' });
  return [...table.matchAll(/^ *(\d+) (.*)$/gm)]
    .map(([, pid, command = '']) => ({ pid: Number(pid), command }))
    .filter(({ pid, command }) => pid !== process.pid && command.includes(runId));
}

export async function containerOf(runId: string, node: string, role: 'node' | 'agent'): Promise<Docker.Container> {
  const { docker } = await connectEngine();
  const label = [`${labelNames.run}=${runId}`, `${labelNames.node}=${node}`, `${labelNames.role}=${role}`];
  const [found] = await docker.listContainers({ all: true, filters: { label } });
  if (found === undefined) {
    throw new Error(`no ${role} container of ${node}`);
  }
  return docker.getContainer(found.Id);
}

/** Kills a container through the engine, without the cluster's knowledge. */
export async function killContainer(runId: string, node: string, role: 'node' | 'agent' = 'node'): Promise<void> {
  await (await containerOf(runId, node, role)).kill();
}
