// Computes the transitions of the model checker's *actors*: state machines, such as Raft nodes,
// that exchange messages. An actor's code runs once for each combination of local state and event.
//
// In `ActorTransitions`, `id` is the index of an actor. The *component store* interns values,
// giving equal ones the same ID. `stateId` is the ID of an actor's state with its timers,
// `envelope` is the ID of a message, and `history` is the ID of a history. A history holds the
// facts that actors have reported so far, for the properties to check.

import { assert, present } from '../../base/assert.ts';
import { PairTable } from '../../base/pair-table.ts';
import type { ActorSystem, ActorView, Command, Reaction } from './actor.ts';
import type { ComponentStore } from './component-store.ts';

/** No value in the component store has this ID, because IDs start at 1. */
export const noId = 0;
/** What a `PairTable` returns for an unknown pair. */
const cacheMiss = 0;

/** A message on the network. */
export interface Envelope<Message> {
  readonly from: number;
  readonly to: number;
  readonly message: Message;
}

/**
 * The effect of an event on an actor: its new state, the messages it sends, and the facts it adds
 * to the history. Each is given as an ID in the component store.
 */
export interface ActorOutcome {
  readonly stateId: number;
  readonly sent: readonly number[];
  /**
   * The ID of the list of facts that the actor added to the model's history in this step, or `noId`
   * if it added none.
   */
  readonly observed: number;
}

/** The events enabled by an actor's local state. */
export interface EnabledEvents {
  readonly up: boolean;
  /**
   * The events that can occur at the actor now: timeouts, spontaneous steps (such as a disk write
   * finishing) and restarts.
   */
  readonly events: readonly ActorEvent[];
  /**
   * The ways the actor can crash. They are enabled only while the system is below its crash limit.
   */
  readonly crashes: readonly ActorEvent[];
}

/**
 * The kinds of non-message events. An `input` comes from outside, like a client's request. A
 * `choice` is a spontaneous step of the actor, and `recover` is a restart after a crash.
 */
const eventKinds = ['timeout', 'crash', 'input', 'choice', 'recover'] as const;
type EventKind = (typeof eventKinds)[number];

/**
 * A model action: either the network delivers or drops the message with ID `envelope`, or an event
 * occurs at an actor. `description` is the actor's own description of the event.
 */
export type ActorAction =
  | { readonly kind: 'deliver'; readonly envelope: number }
  | { readonly kind: 'drop'; readonly envelope: number }
  | ActorEvent;

export interface ActorEvent {
  readonly kind: EventKind;
  /** The index of the actor. */
  readonly node: number;
  /** The index of the timer, input, choice or crash outcome, depending on `kind`. */
  readonly index: number;
  readonly description: string;
}

/**
 * Calls the actors and memoizes the result for each combination of actor state and event. Most
 * system states are combinations of known actor states, so most lookups hit the cache.
 */
export class ActorTransitions<Local, Message, Input, History> {
  readonly #system: ActorSystem<Local, Message, Input, History>;
  readonly #store: ComponentStore;
  /**
   * Maps an actor's state and an event to an index into `#outcomes`. The table returns 0 for a
   * miss, so index 0 is unused.
   */
  #outcomeIndexes = new PairTable();
  #outcomes: (ActorOutcome | null)[] = [null];
  /** The cached results of `enabledEvents` and of `observe`. */
  #enabled: (EnabledEvents | undefined)[] = [];
  #histories = new PairTable();

  constructor(system: ActorSystem<Local, Message, Input, History>, store: ComponentStore) {
    this.#system = system;
    this.#store = store;
  }

  start(id: number): ActorOutcome {
    return this.#storeOutcome({ id, up: true, timers: [] }, this.#system.actor.start(id));
  }

  /** The effect of a message on its receiver. Null if the message changes nothing. */
  deliver(stateId: number, envelope: number): ActorOutcome | null {
    const cached = this.#outcomeIndexes.get(stateId, envelope);
    if (cached !== cacheMiss) {
      return this.#outcomes[cached] ?? null;
    }
    return this.#cacheOutcome(stateId, envelope, this.#receive(stateId, envelope));
  }

  /**
   * The effect of a non-message event. `index` is the index of the timer, input, choice or crash.
   */
  applyEvent(stateId: number, kind: EventKind, index: number): ActorOutcome | null {
    // Encode the event as a negative number. It shares a cache with message IDs, which are
    // positive.
    const event = -1 - (index * eventKinds.length + eventKinds.indexOf(kind));
    const cached = this.#outcomeIndexes.get(stateId, event);
    if (cached !== cacheMiss) {
      return this.#outcomes[cached] ?? null;
    }
    return this.#cacheOutcome(stateId, event, this.#runEvent(stateId, kind, index));
  }

  enabledEvents(stateId: number): EnabledEvents {
    return this.#enabled[stateId] ?? this.#computeEnabled(stateId);
  }

  #computeEnabled(stateId: number): EnabledEvents {
    const { actor, timers, recovers } = this.#system;
    const { id, up, local, timers: activeTimers } = this.node(stateId);
    const event = (kind: EventKind, index: number, description = ''): ActorEvent => ({
      kind,
      node: id,
      index,
      description,
    });

    const events: ActorEvent[] = [];
    const crashes: ActorEvent[] = [];
    for (const timer of activeTimers) {
      events.push(event('timeout', timers.indexOf(timer)));
    }
    if (up) {
      for (const [index, description] of (actor.choices?.(id, local) ?? []).entries()) {
        events.push(event('choice', index, description));
      }
      // An actor without a `crash` method has one way to crash, which keeps its state.
      const crashStates = actor.crash?.(id, local) ?? [{ description: '' }];
      for (const [index, { description }] of crashStates.entries()) {
        crashes.push(event('crash', index, description));
      }
    } else if (recovers) {
      events.push(event('recover', 0));
    }

    const enabled: EnabledEvents = { up, events, crashes };
    this.#enabled[stateId] = enabled;
    return enabled;
  }

  /**
   * Adds the facts that actor `id` recorded in one step to the model's history variable, and
   * returns the new history's ID. `history` is the current history's ID, and `observed` is the ID
   * of the list of facts.
   */
  observe(history: number, id: number, observed: number): number {
    // The table takes pairs, so the facts and the actor are packed into one number.
    const key = observed * this.#system.names.length + id;
    const cached = this.#histories.get(history, key);
    if (cached !== cacheMiss) {
      return cached;
    }

    let value = this.#store.value(history) as { history: History };
    for (const observation of this.#store.value(observed) as readonly unknown[]) {
      value = { history: this.#system.history.observe(value.history, id, observation) };
    }
    const next = this.#store.idOf(value);
    this.#histories.add(history, key, next);
    return next;
  }

  node(stateId: number): ActorView<Local> {
    return this.#store.value(stateId) as ActorView<Local>;
  }

  envelope(envelope: number): Envelope<Message> {
    return this.#store.value(envelope) as Envelope<Message>;
  }

  #receive(stateId: number, envelope: number): ActorOutcome | null {
    const { from, message } = this.envelope(envelope);
    const view = this.node(stateId);
    return this.#outcomeIfChanged(view, stateId, this.#system.actor.receive(view.id, view.local, from, message));
  }

  #runEvent(stateId: number, kind: EventKind, index: number): ActorOutcome | null {
    const { actor, timers, inputs } = this.#system;
    const view = this.node(stateId);
    const { id, local } = view;

    switch (kind) {
      case 'timeout': {
        const timer = present(timers[index], 'the timer index must be in range');
        const withoutTimer = { ...view, timers: view.timers.filter((name) => name !== timer) };
        return this.#storeOutcome(withoutTimer, actor.timeout(id, local, timer) ?? { local, commands: [] });
      }
      case 'input': {
        const { input } = present(inputs[index], 'the input index must be in range');
        return this.#outcomeIfChanged(view, stateId, actor.input?.(id, local, input) ?? null);
      }
      case 'choice':
        assert(actor.choose !== undefined, 'an actor with choices must implement `choose`');
        return this.#storeOutcome(view, actor.choose(id, local, index));
      case 'crash': {
        const crashed = actor.crash?.(id, local)[index]?.state ?? local;
        return this.#storeOutcome({ id, up: false, timers: [] }, { local: crashed, commands: [] });
      }
      case 'recover':
        return this.#storeOutcome({ id, up: true, timers: [] }, actor.recover?.(id, local) ?? actor.start(id));
    }
  }

  #outcomeIfChanged(
    view: ActorView<Local>,
    stateId: number,
    reaction: Reaction<Local, Message> | null,
  ): ActorOutcome | null {
    if (reaction === null) {
      return null;
    }
    const outcome = this.#storeOutcome(view, reaction, stateId);
    const changes = outcome.stateId !== stateId || outcome.sent.length > 0 || outcome.observed !== noId;
    return changes ? outcome : null;
  }

  /**
   * Stores the new state, messages and observations from an actor's reaction, and returns their
   * IDs. `stateId` is the ID of the actor's state before the event, and is reused if the state is
   * unchanged.
   */
  #storeOutcome(
    before: Omit<ActorView<Local>, 'local'>,
    { local, commands }: Reaction<Local, Message>,
    stateId = noId,
  ): ActorOutcome {
    const store = this.#store;
    const timers = this.#timersAfter(before.timers, commands);

    const sent: number[] = [];
    const observations: unknown[] = [];
    for (const command of commands) {
      if (command.type === 'send') {
        sent.push(store.idOf({ from: before.id, to: command.to, message: command.message }));
      }
      if (command.type === 'observe') {
        observations.push(command.observation);
      }
    }

    const observed = observations.length === 0 ? noId : store.idOf(observations);
    const isSame = stateId !== noId && local === this.node(stateId).local && timers.join() === before.timers.join();
    const nextStateId = isSame ? stateId : store.idOf({ id: before.id, up: before.up, timers, local });
    return { stateId: nextStateId, sent, observed };
  }

  /**
   * Returns the timers that are set after the commands, in the system's order, so that equal sets
   * are equal lists.
   */
  #timersAfter(before: readonly string[], commands: readonly Command<Message>[]): string[] {
    return this.#system.timers.filter((timer) => {
      let isSet = before.includes(timer);
      for (const command of commands) {
        if (command.type === 'set-timer' && command.timer === timer) {
          isSet = true;
        }
        if (command.type === 'cancel-timer' && command.timer === timer) {
          isSet = false;
        }
      }
      return isSet;
    });
  }

  #cacheOutcome(stateId: number, event: number, outcome: ActorOutcome | null): ActorOutcome | null {
    if (this.#outcomeIndexes.size > maxCachedOutcomes) {
      this.#clearCache();
    }
    this.#outcomeIndexes.add(stateId, event, this.#outcomes.length);
    this.#outcomes.push(outcome);
    return outcome;
  }

  #clearCache(): void {
    this.#outcomeIndexes = new PairTable();
    this.#outcomes = [null];
    this.#enabled = [];
    this.#histories = new PairTable();
  }
}

/**
 * The maximum number of results that a thread caches. Past this limit, the thread clears its cache,
 * which caps memory use at a few hundred megabytes.
 */
const maxCachedOutcomes = 2_000_000;
