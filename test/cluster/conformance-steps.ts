import { ChaosError } from '../../src/base/errors.ts';
import { sleep, toPromise } from '../../src/base/ports/clock.ts';
import type { ApiRequest, ApiResponse } from '../../src/base/ports/network.ts';
import type { Cluster, Link, PauseMethod } from '../../src/cluster/cluster.ts';

export const pauseMethods: readonly PauseMethod[] = ['freezer', 'signal'];
export const status: ApiRequest = { method: 'GET', path: '/status' };
/** Long enough for a slow machine, so that only a real failure exceeds it. */
const timeoutMs = 120_000;

export function callNode(cluster: Cluster, node: string, request: ApiRequest, timeoutMs: number): Promise<ApiResponse> {
  return toPromise(cluster.clock, (done) => cluster.call(node, request, timeoutMs, done));
}

export async function until(cluster: Cluster, what: string, reached: () => Promise<boolean>): Promise<void> {
  const deadlineNs = cluster.clock.nowNs() + timeoutMs * 1e6;
  while (!(await reached())) {
    if (cluster.clock.nowNs() > deadlineNs) {
      throw new Error(`timed out after ${timeoutMs} ms: ${what}`);
    }
    await sleep(cluster.clock, 20);
  }
}

/** Repeats a measurement until it is usable, and returns it. */
export async function sampleUntil<T>(
  cluster: Cluster,
  what: string,
  measure: () => Promise<T>,
  isUsable: (sample: T) => boolean,
): Promise<T> {
  let sample = await measure();
  await until(cluster, what, async () => {
    if (!isUsable(sample)) {
      sample = await measure();
    }
    return isUsable(sample);
  });
  return sample;
}

export async function untilResponds(cluster: Cluster, node: string): Promise<unknown> {
  let response: unknown = null;
  await until(cluster, `${node} answers`, async () => {
    response = await cluster.view.status(node, 'normal');
    return response !== null;
  });
  return response;
}

export function untilBroadcast(cluster: Cluster, node: string, message: string): Promise<void> {
  const request: ApiRequest = { method: 'POST', path: '/broadcast', body: { message } };
  return until(cluster, `${node} acknowledges ${message}`, () =>
    callNode(cluster, node, request, 2_000).then(
      (response) => response.status === 200,
      () => false,
    ),
  );
}

export function untilDelivered(cluster: Cluster, node: string, expected: readonly string[]): Promise<void> {
  return until(cluster, `${node} has delivered ${expected.join(', ')}`, () =>
    callNode(cluster, node, { method: 'GET', path: '/deliveries?from=1' }, 2_000).then(
      ({ body }) => {
        const { messages = [] } = body as { messages?: readonly string[] };
        return expected.every((message) => messages.includes(message));
      },
      () => false,
    ),
  );
}

/** Calls every method that needs a started cluster. */
export function everyOrder(cluster: Cluster): Promise<unknown>[] {
  const node = cluster.nodes[0]!;
  return [
    cluster.partitions.cut('fault', []),
    cluster.partitions.heal('fault'),
    cluster.healAll(),
    cluster.partitions.dropped(),
    ...(cluster.partitions.probe ? [cluster.partitions.probe()] : []),
    ...pauseMethods.map((method) => cluster.pause(node, method)),
    cluster.resume(node),
    cluster.kill(node),
    cluster.restart(node),
    cluster.observe(node),
  ];
}

export function codeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'no error',
    (error: unknown) => (error instanceof ChaosError ? error.code : String(error)),
  );
}

export function named(nodes: readonly string[]): [string, string, string, string, string] {
  return nodes.slice(0, 5) as [string, string, string, string, string];
}

export function between(a: string, b: string): Link[] {
  return [
    { from: a, to: b },
    { from: b, to: a },
  ];
}

export function allLinks(nodes: readonly string[]): Link[] {
  return nodes.flatMap((from) => nodes.filter((to) => to !== from).map((to) => ({ from, to })));
}

export function namesOf(links: readonly Link[]): string[] {
  return links.map(({ from, to }) => `${from}>${to}`).sort();
}
