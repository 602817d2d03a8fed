import { present, unreachable } from '../../base/assert.ts';
import type { DiagramStep } from '../model.ts';
import type { InFlightMessage, StateView } from '../state-view.ts';
import type { ActorSystem, SystemView } from './actor.ts';
import type { ActorAction, ActorTransitions, Envelope } from './transitions.ts';

/** Produces human-readable descriptions of the model checker's states and actions. */
export class SystemFormatter<Local, Message, Input, History> {
  readonly #system: ActorSystem<Local, Message, Input, History>;
  readonly #transitions: ActorTransitions<Local, Message, Input, History>;

  constructor(
    system: ActorSystem<Local, Message, Input, History>,
    transitions: ActorTransitions<Local, Message, Input, History>,
  ) {
    this.#system = system;
    this.#transitions = transitions;
  }

  action(action: ActorAction): string {
    switch (action.kind) {
      case 'deliver': {
        const { from, to, message } = this.#transitions.envelope(action.envelope);
        return `${this.#name(to)} receives from ${this.#name(from)}: ${this.#system.formatter.message(message)}`;
      }
      case 'drop': {
        const { from, to, message } = this.#transitions.envelope(action.envelope);
        return `dropped from ${this.#name(from)} to ${this.#name(to)}: ${this.#system.formatter.message(message)}`;
      }
      case 'timeout':
      case 'choice':
        return `${this.#name(action.node)}: ${this.#describeEvent(action)}`;
      case 'input':
        return `${this.#name(action.node)} receives a request: ${this.#describeEvent(action)}`;
      case 'crash':
        return `${this.#name(action.node)} crashes${action.description === '' ? '' : `, ${action.description}`}`;
      case 'recover':
        return `${this.#name(action.node)} restarts`;
      default:
        return unreachable(action);
    }
  }

  /** Describes a state: one line per actor, one per in-flight message, and then the history. */
  state({ nodes, history }: SystemView<Local, History>, envelopes: readonly Envelope<Message>[]): string[] {
    const { formatter } = this.#system;
    const lines = nodes.map(({ id, up, timers, local }) => {
      const timerLines = up && timers.length > 0 ? [`timers: ${timers.map(formatter.timer).join(', ')}`] : [];
      const details = [...formatter.local(local), ...timerLines].join('; ');
      return `${this.#name(id)}${up ? '' : ' (down)'}: ${details}`;
    });
    for (const { from, to, message } of envelopes) {
      lines.push(`in flight from ${this.#name(from)} to ${this.#name(to)}: ${formatter.message(message)}`);
    }
    return [...lines, ...formatter.history(history)];
  }

  /**
   * Returns a state as the model explorer's web page shows it, with a summary (a *card*) for each
   * actor. Returns null if the system's formatter has no `card` function.
   */
  view({ nodes, history }: SystemView<Local, History>, envelopes: readonly Envelope<Message>[]): StateView | null {
    const { card, timer, history: formatHistory } = this.#system.formatter;
    if (card === undefined) {
      return null;
    }
    return {
      nodes: nodes.map((node) => ({
        ...card(node),
        name: this.#name(node.id),
        timers: node.up ? node.timers.map(timer) : [],
      })),
      messages: this.#countMessages(envelopes),
      notes: formatHistory(history),
    };
  }

  /**
   * Returns an action's row in a sequence diagram. `sent` holds the IDs of the messages that it
   * sent.
   */
  step(
    before: SystemView<Local, History>,
    after: SystemView<Local, History>,
    action: ActorAction,
    sent: readonly number[],
  ): DiagramStep {
    const { formatter } = this.#system;
    const isMessage = action.kind === 'deliver' || action.kind === 'drop';
    const lifeline = isMessage ? this.#transitions.envelope(action.envelope).to : action.node;
    const previous = present(before.nodes[lifeline], 'every lifeline of a sequence diagram must belong to an actor');
    const current = present(after.nodes[lifeline], 'every lifeline of a sequence diagram must belong to an actor');

    return {
      lifeline,
      kind: action.kind,
      label: this.#describeEvent(action),
      message: isMessage ? { id: action.envelope, from: this.#transitions.envelope(action.envelope).from } : null,
      sent: sent.map((id) => {
        const { to, message } = this.#transitions.envelope(id);
        return { id, to, label: formatter.message(message) };
      }),
      notes: action.kind === 'drop' ? [] : formatter.notes(previous.local, current.local),
    };
  }

  #describeEvent(action: ActorAction): string {
    const { formatter, timers, inputs } = this.#system;
    switch (action.kind) {
      case 'timeout':
        return formatter.timer(present(timers[action.index], 'the timer index must be in range'));
      case 'input':
        return formatter.input(present(inputs[action.index], 'the input index must be in range').input);
      case 'choice':
        return action.description;
      case 'crash':
        return action.description === '' ? 'crash' : `crash, ${action.description}`;
      case 'recover':
        return 'restart';
      case 'deliver':
      case 'drop':
        return formatter.message(this.#transitions.envelope(action.envelope).message);
      default:
        return unreachable(action);
    }
  }

  #countMessages(envelopes: readonly Envelope<Message>[]): InFlightMessage[] {
    const counts = new Map<string, InFlightMessage>();
    for (const { from, to, message } of envelopes) {
      const label = this.#system.formatter.message(message);
      const key = `${from} ${to} ${label}`;
      counts.set(key, { from, to, label, count: (counts.get(key)?.count ?? 0) + 1 });
    }
    return [...counts.values()];
  }

  #name(id: number): string {
    return present(this.#system.names[id], 'every actor must have a name');
  }
}
