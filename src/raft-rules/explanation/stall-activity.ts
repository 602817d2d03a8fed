import { getOrCreate } from '../../base/multimap.ts';
import type { Stall } from '../../system/explanation.ts';
import type { MessageTrace, TraceEvent } from '../trace.ts';
import type { ClusterView, NodeView } from './cluster-view.ts';

type LogPosition = Pick<NodeView, 'last' | 'commit'>;

/**
 * Collects what the nodes did in the second half of a stall. By then their reaction to the last
 * fault is over, and they only repeat what keeps them stuck.
 */
export class StallActivity {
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

  /** Must be called before the view applies the event. */
  add(timeNs: number, event: TraceEvent): void {
    const node = this.view.node(event.node);
    if (node === undefined || timeNs < (this.stall.fromNs + this.stall.untilNs) / 2) {
      return;
    }
    getOrCreate(this.#before, node.name, () => ({ last: node.last, commit: node.commit }));
    if (event.event === 'role' && event.role === 'leader') {
      this.winners.push(node.name);
    }
    if (event.event === 'send' || event.event === 'drop' || event.event === 'receive') {
      const side = event.event === 'receive' ? 'received' : 'sent';
      getOrCreate(this.#messages, `${side} ${event.from} ${event.to}`, () => []).push(event);
    }
  }

  get healthyNodes(): readonly NodeView[] {
    return this.view.nodes.filter(({ name }) => !this.stall.faulted.includes(name));
  }

  /** The node's position at the beginning of the period. */
  before(node: NodeView): LogPosition {
    return this.#before.get(node.name) ?? node;
  }

  /** The messages on one link, of one kind or of all. */
  messages(side: 'sent' | 'received', from: NodeView, to: NodeView, kind?: string): readonly MessageTrace[] {
    const all = this.#messages.get(`${side} ${from.name} ${to.name}`) ?? [];
    return kind === undefined ? all : all.filter((message) => message.kind === kind);
  }
}
