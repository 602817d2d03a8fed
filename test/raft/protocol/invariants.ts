import { present } from '../../../src/base/assert.ts';
import type {
  Configuration,
  Entry,
  NodeId,
  Request,
  RequestReply,
  SnapshotMeta,
} from '../../../src/raft/protocol/messages.ts';
import type { State } from '../../../src/raft/protocol/state.ts';
import type { ProtocolCluster } from './cluster.ts';
import type { DeliveredText } from './member.ts';

interface Delivered extends DeliveredText {
  readonly index: number;
}

/**
 * What snapshots contain, and what members and sessions come of requests, over everything that has
 * ever happened in a cluster. All other rules are those of `ProtocolMonitor`.
 */
export class Invariants {
  /** How many snapshots of others were installed, or found at a restart. */
  installed = 0;
  readonly #cluster: ProtocolCluster;
  /** The terms that had a leader. */
  readonly #led = new Set<number>();
  /** By index, from 1 on. */
  readonly #committed: Entry[] = [];
  /** By position, from 1 on. */
  readonly #delivered: Delivered[] = [];
  readonly #snapshots = new Map<number, string>();

  constructor(cluster: ProtocolCluster) {
    this.#cluster = cluster;
  }

  get elections(): number {
    return this.#led.size;
  }

  get committed(): number {
    return this.#committed.length;
  }

  afterStep(name: NodeId, before: State, after: State): void {
    check(after.term >= before.term && after.commitIndex >= before.commitIndex, `${name} goes back`);
    if (after.role.name === 'leader') {
      this.#led.add(after.term);
    }
    const { log, logStart, commitIndex, snapshot } = after;
    for (let index = Math.max(before.commitIndex + 1, log.first); index <= commitIndex; index++) {
      this.#committed[index - 1] ??= log.get(index);
    }
    check(logStart.index <= (snapshot?.index ?? 0), `${name} drops entries that no snapshot covers`);
  }

  delivered(delivery: Delivered): void {
    this.#delivered[delivery.position - 1] ??= delivery;
  }

  snapshotTaken(name: NodeId, snapshot: SnapshotMeta): void {
    const text = JSON.stringify(snapshot);
    const known = this.#snapshots.get(snapshot.index) ?? text;
    this.#snapshots.set(snapshot.index, known);
    check(known === text, `${name} has the snapshot ${text}, not ${known}`);
  }

  restored(name: NodeId, snapshot: SnapshotMeta, delivered: readonly DeliveredText[]): void {
    const { position, index, term } = snapshot;
    this.installed++;
    this.snapshotTaken(name, snapshot);
    check(delivered.length === position, `${name} restores ${delivered.length} of ${position} messages`);
    for (const [at, { text }] of delivered.entries()) {
      check(this.#delivered[at]?.text === text, `${name} restores ${text} at ${at + 1}`);
    }
    check(this.#committed[index - 1]?.term === term, `${name} restores what was not committed, up to ${index}`);
  }

  onReply(name: NodeId, requestId: number, reply: RequestReply): void {
    const { node, request } = present(this.#cluster.pendingRequests.get(requestId), `${requestId} was asked`);
    check(node === name, `${name} replies to request ${requestId} of ${node}`);
    check(!this.#cluster.replies.has(requestId), `request ${requestId} is answered twice`);
    if (request !== 'read' && reply.ok) {
      this.#checkDone(request, reply.index);
    }
  }

  #checkDone(request: Request, index: number): void {
    const entry = this.#committed[index - 1];
    switch (request.type) {
      case 'open-session':
        check(entry?.kind === 'session', `session ${index} was acknowledged`);
        return;
      case 'change-membership':
        check(this.#configurationAt(index) === describeConfiguration(request.members), `a change was done at ${index}`);
        return;
      case 'broadcast':
      case 'transfer-leadership':
        return;
    }
  }

  #configurationAt(index: number): string {
    const [latest] = this.#committed
      .slice(0, index)
      .reverse()
      .flatMap((entry) => (entry.kind === 'configuration' ? [entry.configuration] : []));
    return describeConfiguration(latest ?? this.#cluster.initial);
  }
}

export function describeConfiguration(configuration: Configuration): string {
  return configuration.map(({ id, role }) => (role === 'voter' ? id : `${id}:${role}`)).join(' ');
}

export function check(holds: boolean, broken: string | (() => string)): asserts holds {
  if (!holds) {
    throw new Error(typeof broken === 'string' ? broken : broken());
  }
}
