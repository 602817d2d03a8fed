import { assert, present } from '../../base/assert.ts';
import { PairTable } from '../../base/pair-table.ts';
import type { ActorSystem, ActorView, Command, Reaction } from './actor.ts';
import type { ComponentStore } from './component-store.ts';

/** A message on the network. */
export interface Envelope<Message> {
  readonly from: number;
  readonly to: number;
  readonly message: Message;
}

/**
 * The effect of an event on an actor: its new state, the messages it sends, and the facts it adds to the history. Each is given as an ID in the
 * component store.
 */
export interface ActorOutcome {
  readonly node: number;
  readonly sent: readonly number[];
  /** The part ID of the observation list, or 0 if there are no observations. */
  readonly observed: number;
}

/** The events enabled by an actor's local state. */
export interface Prospects {
  readonly up: boolean;
  /** The actor's enabled timeouts, choices and restarts. */
  readonly events: readonly ActorEvent[];
  /** The ways the actor can crash. They are enabled only while the system is below its crash limit. */
  readonly crashes: readonly ActorEvent[];
}

/** The kinds of non-message events. */
const eventKinds = ['timeout', 'crash', 'input', 'choice', 'recover'] as const;
type EventKind = (typeof eventKinds)[number];

/**
 * A model action: either the network delivers or drops the message with ID `envelope`, or an event occurs at an actor. `words` is the actor's own
 * description of the event.
 */
export type ActorAction =
  | { readonly kind: 'deliver'; readonly envelope: number }
  | { readonly kind: 'drop'; readonly envelope: number }
  | ActorEvent;

export interface ActorEvent {
  readonly kind: EventKind;
  readonly node: number;
  readonly which: number;
  readonly words: string;
}

/**
 * Calls the actors and memoizes the result for each combination of actor state and event. Most system states are combinations of known actor states,
 * so most lookups hit the cache.
 */
export class ActorTransitions<Local, Message, Input, Past> {
  readonly #system: ActorSystem<Local, Message, Input, Past>;
  readonly #store: ComponentStore;
  #known = new PairTable();
  #outcomes: (ActorOutcome | null)[] = [null];
  #prospects: (Prospects | undefined)[] = [];
  #pasts = new PairTable();

  constructor(system: ActorSystem<Local, Message, Input, Past>, store: ComponentStore) {
    this.#system = system;
    this.#store = store;
  }

  start(id: number): ActorOutcome {
    return this.#outcome({ id, up: true, timers: [] }, this.#system.actor.start(id));
  }

  /** The effect of a message on its receiver. Null if the message changes nothing. */
  deliver(node: number, envelope: number): ActorOutcome | null {
    const known = this.#known.get(node, envelope);
    return known === 0 ? this.#keep(node, envelope, this.#receive(node, envelope)) : this.#recalled(known);
  }

  /** The effect of a non-message event. `which` is the index of the timer, input, choice or crash. */
  happen(node: number, kind: EventKind, which: number): ActorOutcome | null {
    // Encode the event as a negative number. It shares a cache with message IDs, which are positive.
    const event = -1 - (which * 8 + eventKinds.indexOf(kind));
    const known = this.#known.get(node, event);
    return known === 0 ? this.#keep(node, event, this.#work(node, kind, which)) : this.#recalled(known);
  }

  prospects(node: number): Prospects {
    return this.#prospects[node] ?? this.#foresee(node);
  }

  #foresee(node: number): Prospects {
    const { actor, timers, recovers } = this.#system;
    const { id, up, local, timers: set } = this.node(node);
    const event = (kind: EventKind, which: number, words = ''): ActorEvent => ({ kind, node: id, which, words });
    const events: ActorEvent[] = [];
    const crashes: ActorEvent[] = [];
    for (const timer of set) events.push(event('timeout', timers.indexOf(timer)));
    if (up) {
      for (const [which, words] of (actor.choices?.(id, local) ?? []).entries())
        events.push(event('choice', which, words));
      const left = actor.crash?.(id, local) ?? [{ words: '' }];
      for (const [which, { words }] of left.entries()) crashes.push(event('crash', which, words));
    } else if (recovers) {
      events.push(event('recover', 0));
    }
    const prospects: Prospects = { up, events, crashes };
    this.#prospects[node] = prospects;
    return prospects;
  }

  /**
   * Adds an actor's observations to a history and returns the new history's ID. `past` is the current history's ID, and `observed` is the observation
   * list's ID.
   */
  observe(past: number, id: number, observed: number): number {
    const key = observed * this.#system.names.length + id;
    const known = this.#pasts.get(past, key);
    if (known !== 0) return known;
    let value = this.#store.value(past) as { past: Past };
    for (const observation of this.#store.value(observed) as readonly unknown[]) {
      value = { past: this.#system.history.observe(value.past, id, observation) };
    }
    const next = this.#store.idOf(value);
    this.#pasts.add(past, key, next);
    return next;
  }

  node(node: number): ActorView<Local> {
    return this.#store.value(node) as ActorView<Local>;
  }

  envelope(envelope: number): Envelope<Message> {
    return this.#store.value(envelope) as Envelope<Message>;
  }

  #receive(node: number, envelope: number): ActorOutcome | null {
    const { from, message } = this.envelope(envelope);
    const view = this.node(node);
    return this.#reaction(view, node, this.#system.actor.receive(view.id, view.local, from, message));
  }

  #work(node: number, kind: EventKind, which: number): ActorOutcome | null {
    const { actor, timers, inputs } = this.#system;
    const view = this.node(node);
    const { id, local } = view;
    switch (kind) {
      case 'timeout': {
        const timer = present(timers[which], 'the timer is known');
        const unset = { ...view, timers: view.timers.filter((set) => set !== timer) };
        return this.#outcome(unset, actor.timeout(id, local, timer) ?? { local, commands: [] });
      }
      case 'input':
        return this.#reaction(
          view,
          node,
          actor.input?.(id, local, present(inputs[which], 'the input is known').input) ?? null,
        );
      case 'choice':
        assert(actor.choose !== undefined, 'an actor with choices has `choose`');
        return this.#outcome(view, actor.choose(id, local, which));
      case 'crash': {
        const left = actor.crash?.(id, local)[which]?.left ?? local;
        return this.#outcome({ id, up: false, timers: [] }, { local: left, commands: [] });
      }
      case 'recover':
        return this.#outcome({ id, up: true, timers: [] }, actor.recover?.(id, local) ?? actor.start(id));
    }
  }

  #reaction(view: ActorView<Local>, node: number, reaction: Reaction<Local, Message> | null): ActorOutcome | null {
    if (reaction === null) return null;
    const outcome = this.#outcome(view, reaction, node);
    const changes = outcome.node !== node || outcome.sent.length > 0 || outcome.observed !== 0;
    return changes ? outcome : null;
  }

  /**
   * Stores the new state, messages and observations from an actor's reaction, and returns their IDs. `node` is the ID of the actor's state before the
   * event, and is reused if the state is unchanged.
   */
  #outcome(
    before: Omit<ActorView<Local>, 'local'>,
    { local, commands }: Reaction<Local, Message>,
    node = 0,
  ): ActorOutcome {
    const store = this.#store;
    const timers = this.#timersAfter(before.timers, commands);
    const sent: number[] = [];
    const observations: unknown[] = [];
    for (const command of commands) {
      if (command.type === 'send') sent.push(store.idOf({ from: before.id, to: command.to, message: command.message }));
      if (command.type === 'observe') observations.push(command.observation);
    }
    const observed = observations.length === 0 ? 0 : store.idOf(observations);
    const isSame = node !== 0 && local === this.node(node).local && timers.join() === before.timers.join();
    return { node: isSame ? node : store.idOf({ id: before.id, up: before.up, timers, local }), sent, observed };
  }

  #timersAfter(before: readonly string[], commands: readonly Command<Message>[]): string[] {
    return this.#system.timers.filter((timer) => {
      let isSet = before.includes(timer);
      for (const command of commands) {
        if (command.type === 'set-timer' && command.timer === timer) isSet = true;
        if (command.type === 'cancel-timer' && command.timer === timer) isSet = false;
      }
      return isSet;
    });
  }

  #recalled(known: number): ActorOutcome | null {
    return this.#outcomes[known] as ActorOutcome | null;
  }

  #keep(node: number, event: number, outcome: ActorOutcome | null): ActorOutcome | null {
    if (this.#known.size > mostRemembered) this.#forget();
    this.#known.add(node, event, this.#outcomes.push(outcome) - 1);
    return outcome;
  }

  #forget(): void {
    this.#known = new PairTable();
    this.#outcomes = [null];
    this.#prospects = [];
    this.#pasts = new PairTable();
  }
}

/**
 * The maximum number of results that a thread caches. Past this limit, the thread clears its cache, which caps memory use at a few hundred megabytes.
 */
const mostRemembered = 2_000_000;
