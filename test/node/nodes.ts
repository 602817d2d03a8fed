import { toPromise } from '../../src/base/ports/clock.ts';
import type { ApiResponse } from '../../src/base/ports/network.ts';
import type { ApiError } from '../../src/node/probe/responses.ts';
import { startNode } from '../../src/node/program/node.ts';
import { clientPort, type NodeSettings } from '../../src/node/program/settings.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';

/** Nodes n1, n2 and so on in a simulated world, and a client beside them. */
export class Nodes {
  readonly world = memoryWorld(1);
  readonly #settings: Omit<NodeSettings, 'node'>;
  readonly #client = this.world.host('client').start().requestClient;

  constructor(count: number, overrides: Partial<NodeSettings> = {}) {
    const members = Array.from({ length: count }, (_, index) => ({ name: `n${index + 1}`, host: `n${index + 1}` }));
    const timing = { electionTimeoutMs: [300, 600], heartbeatIntervalMs: 75 } as const;
    const common = {
      members,
      clusterId: 'test',
      seed: 1,
      bug: null,
      timing,
      application: 'memory' as const,
      paddingBytes: 0,
      applyDelayMs: 0,
      streamDelayMs: 0,
      isUneven: false,
      triesWrongPath: false,
      compaction: null,
      limits: {},
      dataDirectory: 'data',
    };
    this.#settings = { ...common, ...overrides };
  }

  get names(): readonly string[] {
    return this.#settings.members.map(({ name }) => name);
  }

  /** Resolves to a function that stops the node gracefully. */
  async start(node: string): Promise<() => Promise<void>> {
    const { requestServer: server, ...ports } = this.world.host(node).start();
    const exit = (error: Error) => {
      throw error;
    };
    const overrides = { server, log: () => {}, trace: null, observer: null, exit };
    return startNode({ ...this.#settings, node }, { ...ports, ...overrides });
  }

  get(node: string, path: string): Promise<ApiResponse> {
    return this.#call(node, 'GET', path);
  }

  post(node: string, path: string, body: unknown): Promise<ApiResponse> {
    return this.#call(node, 'POST', path, body);
  }

  #call(node: string, method: 'GET' | 'POST', path: string, body?: unknown): Promise<ApiResponse> {
    const request = { method, path, ...(body === undefined ? {} : { body }) };
    return toPromise(this.world.clock, (done) =>
      this.#client.call({ host: node, port: clientPort }, request, 60_000, done),
    );
  }
}

/** Starts the nodes, and runs `work` on virtual time. */
export async function withNodes(
  count: number,
  overrides: Partial<NodeSettings>,
  work: (nodes: Nodes) => Promise<void>,
): Promise<void> {
  const nodes = new Nodes(count, overrides);
  const started = async (): Promise<void> => {
    await Promise.all(nodes.names.map((name) => nodes.start(name)));
    await work(nodes);
  };
  await nodes.world.clock.drive(started());
}

export function errorOf({ status, body }: ApiResponse): unknown[] {
  const { code, definite } = (body as ApiError).error;
  return [status, code, definite];
}
