import type Docker from 'dockerode';
import { afterAll, beforeAll } from 'vitest';
import { builtFolder } from '../../src/base/real/package-folder.ts';
import type { Cluster, ClusterMetadata, Link } from '../../src/cluster/cluster.ts';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { raftSystem } from '../../src/node/raft.ts';
import { log, newRunId } from './docker-support.ts';

export const nodes = ['n1', 'n2', 'n3'];

export function createCluster(
  runId: string,
  environment: NodeJS.ProcessEnv = {},
  program = builtFolder,
  told: (line: string) => void = log,
): Cluster {
  return new DockerCluster(
    { runId, nodes, seed: 7 },
    { log: told, environment: { ...process.env, ...environment }, system: raftSystem(program) },
  );
}

export const links: Link[] = nodes.flatMap((from) => nodes.filter((to) => to !== from).map((to) => ({ from, to })));
export const names = (some: readonly Link[]) => some.map(({ from, to }) => `${from}>${to}`).sort();
export const allBut = (...cut: string[]) => names(links).filter((name) => !cut.includes(name));
export let docker: Docker;

export function setUp(): void {
  beforeAll(async () => {
    docker = (await connectEngine()).docker;
  });
}

export const runId = newRunId();
export let cluster: Cluster;
export let facts: ClusterMetadata;

export function setUpCluster(): void {
  beforeAll(async () => {
    cluster = createCluster(runId);
    facts = await cluster.start();
  }, 120_000);
  afterAll(() => cluster.stop(), 30_000);
}
