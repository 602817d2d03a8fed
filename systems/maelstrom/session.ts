import { request } from 'node:http';
import { createInterface } from 'node:readline';
import type { ClusterInfo, TestedNode } from 'raft-chaos';
import { type Body, Services } from './services.ts';
import { neighbours } from './topologies.ts';

const sessions = new Map<string, Session>();

export function sessionOf(cluster: ClusterInfo): Session {
  const session = sessions.get(cluster.id) ?? new Session(cluster);
  sessions.set(cluster.id, session);
  return session;
}

/**
 * The state that the clients of one run share. The services run here, beside the clients, so that
 * no partition or kill affects them.
 */
class Session {
  readonly #cluster: ClusterInfo;
  readonly #names: readonly string[];
  readonly #services = new Services();
  readonly #nodes = new Map<string, TestedNode>();
  readonly #served = new Set<string>();
  #clientCount = 0;
  #topologySent: Promise<unknown> | undefined;

  constructor(cluster: ClusterInfo) {
    this.#cluster = cluster;
    this.#names = cluster.nodes.map(({ name }) => name);
  }

  addNode(node: TestedNode): void {
    this.#nodes.set(node.name, node);
    this.connectServices();
  }

  /**
   * Connects to the bridges that have no connection, such as those that were restarted. Each
   * request calls this, so no timer outlives the run.
   */
  connectServices(): void {
    for (const node of this.#nodes.values()) {
      if (!this.#served.has(node.name)) {
        this.#serve(node);
      }
    }
  }

  /**
   * Returns an unused client name. Any node may answer a client, so its number modulo the node
   * count tells the bridges where it waits.
   */
  newClientName(node: string): string {
    return `c${++this.#clientCount * this.#names.length + this.#names.indexOf(node)}`;
  }

  /**
   * Resolves once all nodes know their neighbours. Before that, a node would not pass on a message.
   */
  sendTopology(): Promise<unknown> {
    const topology = neighbours(this.#cluster.options['topology'] ?? '', this.#names);
    this.#topologySent ??= Promise.all([...this.#nodes.values()].map((node) => node.post('/topology', topology))).catch(
      (error: unknown) => {
        this.#topologySent = undefined;
        throw error;
      },
    );
    return this.#topologySent;
  }

  #serve({ name, host, port }: TestedNode): void {
    this.#served.add(name);
    const forget = () => this.#served.delete(name);
    request({ host, port, method: 'CONNECT', path: 'services', agent: false })
      .on('error', forget)
      .on('connect', (_, socket, head) => {
        socket.setNoDelay().unref().on('close', forget).unshift(head);
        createInterface({ input: socket })
          .on('error', () => socket.destroy())
          .on('line', (line) => {
            // A killed bridge may leave half a line.
            if (socket.readableEnded) {
              return;
            }
            const { src, dest, body } = JSON.parse(line) as { src: string; dest: string; body: Body };
            const response = { ...this.#services.handle(dest, body), in_reply_to: body['msg_id'] };
            socket.write(`${JSON.stringify({ src: dest, dest: src, body: response })}\n`);
          });
      })
      .end();
  }
}
