import type { Stall } from '../../system/explanation.ts';
import type { MessageTrace, TraceEvent } from '../trace.ts';
import type { ClusterView, NodeView } from './cluster-view.ts';

type LogPosition = Pick<NodeView, 'last' | 'commit'>;

/**
 * Collects what the nodes did during a stall. Only the second half is recorded. By then the nodes
 * have finished reacting to the last fault, and only repeat what keeps them stuck.
 */
export class StallActivity {
  /** The nodes' states, as reconstructed from their traces so far. */
  readonly view: ClusterView;
  readonly stall: Stall;
  /** The winner of each election. */
  readonly winners: string[] = [];
  readonly #before = new Map<string, LogPosition>();
  readonly #messages = new Map<string, MessageTrace[]>();

  constructor(view: ClusterView, stall: Stall) {
    this.view = view;
    this.stall = stall;
  }

  /** Records a trace event. Must be called before the view applies that event. */
  add(timeNs: number, event: TraceEvent): void {
    const node = this.view.node(event.node);
    if (node === undefined || timeNs < (this.stall.fromNs + this.stall.untilNs) / 2) {
      return;
    }
    this.#before.getOrInsertComputed(node.name, () => ({ last: node.last, commit: node.commit }));
    if (event.event === 'role' && event.role === 'leader') {
      this.winners.push(node.name);
    }
    if (event.event === 'send' || event.event === 'drop' || event.event === 'receive') {
      const side = event.event === 'receive' ? 'received' : 'sent';
      this.#messages.getOrInsertComputed(`${side} ${event.from} ${event.to}`, () => []).push(event);
    }
  }

  /** The nodes that no fault affected during the stall. */
  get healthyNodes(): readonly NodeView[] {
    return this.view.nodes.filter(({ name }) => !this.stall.faulted.includes(name));
  }

  /** Returns the node's last log index and commit index at the middle of the stall. */
  before(node: NodeView): LogPosition {
    return this.#before.get(node.name) ?? node;
  }

  /** Returns the messages from one node to another, optionally only those of one kind. */
  messages(side: 'sent' | 'received', from: NodeView, to: NodeView, kind?: string): readonly MessageTrace[] {
    const all = this.#messages.get(`${side} ${from.name} ${to.name}`) ?? [];
    return kind === undefined ? all : all.filter((message) => message.kind === kind);
  }
}
