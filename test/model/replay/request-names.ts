import { present } from '../../../src/base/assert.ts';
import { type PlainRole, type PlainState, toPlainState } from '../../../src/model/raft/local-state.ts';
import type { Message } from '../../../src/raft/protocol/messages.ts';
import type { State } from '../../../src/raft/protocol/state.ts';

/** Maps the drivers' request IDs, which are per node and boot, to the model's. */
export class RequestNames {
  readonly #nodes: readonly string[];
  /** The number of requests that each node has received since it last started. */
  readonly #counts: number[];
  readonly #known: Map<number, number>[];

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
    this.#counts = nodes.map(() => 0);
    this.#known = nodes.map(() => new Map());
  }

  /** The driver of this node numbers its next request. */
  add(node: number, boot: number, requestId: number): void {
    const count = (this.#counts[node] ?? 0) + 1;
    this.#counts[node] = count;
    this.#known[node]?.set(boot * 2 ** 32 + count, requestId);
  }

  /** A restarted node numbers its requests from 1 again, prefixed with its boot count. */
  forget(node: number): void {
    this.#counts[node] = 0;
  }

  inMessage(sent: { from: number; to: number; message: Message }): unknown {
    const { message, from, to } = sent;
    const ofNode = (node: number) => this.#naming(node);
    switch (message.kind) {
      case 'forward':
        return { ...sent, message: { ...message, requests: message.requests.map(ofNode(from)) } };
      case 'forward-responses':
        return { ...sent, message: { ...message, responses: message.responses.map(ofNode(to)) } };
      case 'forward-read':
        return { ...sent, message: ofNode(from)(message) };
      case 'read-index':
        return { ...sent, message: ofNode(to)(message) };
      default:
        return sent;
    }
  }

  inState(node: number, state: State): PlainState {
    const plain = toPlainState(state);
    const draining = plain.draining && {
      ...plain.draining,
      requestIds: plain.draining.requestIds.map((id) => this.#name(node, id)),
    };
    return {
      ...plain,
      draining,
      waitingReads: plain.waitingReads.map(this.#naming(node)),
      role: this.#inRole(node, plain.role),
    };
  }

  #inRole(node: number, role: PlainRole): PlainRole {
    switch (role.name) {
      case 'follower':
        return { ...role, forwarded: role.forwarded.map((requestId) => this.#name(node, requestId)) };
      case 'pre-candidate':
      case 'candidate':
        return role;
      case 'leader': {
        const { pending, reads, transfer, change } = role;
        return {
          ...role,
          pending: pending.map((requester) => this.#ofOrigin(requester)),
          reads: reads.map((requester) => this.#ofOrigin(requester)),
          transfer: transfer === null ? null : this.#ofOrigin(transfer),
          change:
            change === null
              ? null
              : { ...change, requesters: change.requesters.map((requester) => this.#ofOrigin(requester)) },
        };
      }
    }
  }

  #ofOrigin<T extends { readonly origin: string; readonly requestId: number }>(requester: T): T {
    return this.#naming(this.#nodes.indexOf(requester.origin))(requester);
  }

  #naming(node: number): <T extends { readonly requestId: number }>(item: T) => T {
    return (item) => ({ ...item, requestId: this.#name(node, item.requestId) });
  }

  #name(node: number, requestId: number): number {
    return present(this.#known[node]?.get(requestId), 'the request came from the script');
  }
}
