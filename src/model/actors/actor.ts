// How to describe a distributed system to the model checker: an `Actor` says how one node reacts to
// each event, and an `ActorSystem` adds the network, the faults and the properties. `ActorModel`
// then tries the events in every order.
//
// The type parameters are an actor's state (`Local`), what actors send each other (`Message`), what
// clients send them (`Input`), and what properties remember about the past (`History`).

import type { Expectation } from '../model.ts';
import type { NodeCard } from '../state-view.ts';

/**
 * Actors exchange messages over a network, set timers, crash and recover. Their states and messages
 * are plain data (plain-values.ts). Each method depends only on its arguments, so the search calls
 * it once per combination of actor state and event, and caches the result.
 */
export interface Actor<Local, Message, Input> {
  /** Returns the actor's initial state and commands. `id` is the actor's zero-based index. */
  start(id: number): Reaction<Local, Message>;
  /**
   * Handles a message. Returns null if the message has no effect, in which case an unordered
   * network keeps the message.
   */
  receive(id: number, local: Local, from: number, message: Message): Reaction<Local, Message> | null;
  /**
   * Handles a timeout. The timer has already been cleared when this is called. Returns null if
   * nothing else changes.
   */
  timeout(id: number, local: Local, timer: string): Reaction<Local, Message> | null;
  /**
   * Handles an external input, such as a client request. Returns null if the actor rejects the
   * input, which may be offered again later.
   */
  input?(id: number, local: Local, input: Input): Reaction<Local, Message> | null;
  /**
   * Lists the spontaneous steps that the actor can take in this state, such as its disk finishing a
   * write. Each is given as a description. `choose` performs one of them, identified by its index
   * in this list.
   */
  choices?(id: number, local: Local): readonly string[];
  choose?(id: number, local: Local, choice: number): Reaction<Local, Message>;
  /**
   * Returns the possible states after a crash, each with a description. By default, a crash leaves
   * the state unchanged.
   */
  crash?(id: number, local: Local): readonly { readonly description: string; readonly state: Local }[];
  /** Restarts the actor from its post-crash state. */
  recover?(id: number, crashed: Local): Reaction<Local, Message>;
}

/** An actor's response to an event: its new state, and what it asks the system to do. */
export interface Reaction<Local, Message> {
  readonly local: Local;
  /**
   * The side effects that the actor requests, such as sending a message or setting a timer, in the
   * order they take effect.
   */
  readonly commands: readonly Command<Message>[];
}

export type Command<Message> =
  | { readonly type: 'send'; readonly to: number; readonly message: Message }
  | { readonly type: 'set-timer'; readonly timer: string }
  | { readonly type: 'cancel-timer'; readonly timer: string }
  /**
   * Records a fact in the model's history variable, so that properties can refer to past events.
   */
  | { readonly type: 'observe'; readonly observation: unknown };

/**
 * The facts that properties need to know about the past. The history is part of every state, so
 * each additional fact enlarges the state space.
 */
export interface HistoryRecorder<History> {
  readonly initial: History;
  observe(history: History, id: number, observation: unknown): History;
}

/**
 * The kinds of network. An `unordered-nonduplicating` network removes a message on delivery. An
 * `unordered-duplicating` network keeps the message and may deliver it again.
 */
export const networks = ['unordered-nonduplicating', 'unordered-duplicating', 'ordered'] as const;
export type NetworkKind = (typeof networks)[number];

export interface ActorSystem<Local, Message, Input, History> {
  readonly name: string;
  /** One name per actor. */
  readonly names: readonly string[];
  readonly actor: Actor<Local, Message, Input>;
  readonly timers: readonly string[];
  readonly network: NetworkKind;
  /**
   * Whether the network may lose messages. This matters only for `eventually` properties. For other
   * properties, a lost message looks the same as one that has not been delivered yet, which any
   * network allows.
   */
  readonly lossy: boolean;
  /**
   * The external inputs, such as client requests. Each is delivered at most once, to the actor `to`
   * or to any actor. If `after` is set, the input is held back until the input at that index has
   * been delivered.
   */
  readonly inputs: readonly { readonly to: number | 'any'; readonly after: number | null; readonly input: Input }[];
  /** The maximum number of crashes. */
  readonly maxCrashes: number;
  /** Whether crashed actors may restart. */
  readonly recovers: boolean;
  readonly history: HistoryRecorder<History>;
  readonly properties: readonly ActorProperty<Local, History>[];
  /** Keeps the state space finite: the search skips the states for which this returns false. */
  withinBoundary?(system: SystemView<Local, History>): boolean;
  /**
   * Defines how to rename the actors in a state. If set, the search visits only one of the states
   * that differ by a permutation of the actors. If null, it visits them all. See symmetry.ts for
   * when this reduction is sound.
   */
  readonly symmetry: ActorSymmetry<Local, Message, Input, History> | null;
  readonly formatter: ActorFormatter<Local, Message, Input, History>;
}

export interface ActorProperty<Local, History> {
  readonly name: string;
  readonly expectation: Expectation;
  holds(system: SystemView<Local, History>): boolean;
}

/** A state of the whole system, as properties see it. */
export interface SystemView<Local, History> {
  readonly nodes: readonly ActorView<Local>[];
  readonly history: History;
}

export interface ActorView<Local> {
  readonly id: number;
  readonly up: boolean;
  readonly timers: readonly string[];
  /** The actor's state, or its post-crash state if the actor is down. */
  readonly local: Local;
}

/** Renames actor `i` to `permutation[i]` wherever a value refers to that actor. */
export interface ActorSymmetry<Local, Message, Input, History> {
  local(local: Local, permutation: readonly number[]): Local;
  message(message: Message, permutation: readonly number[]): Message;
  input(input: Input, permutation: readonly number[]): Input;
  history(history: History, permutation: readonly number[]): History;
}

/** Produces the text for counterexamples, sequence diagrams and the explorer. */
export interface ActorFormatter<Local, Message, Input, History> {
  local(local: Local): readonly string[];
  message(message: Message): string;
  input(input: Input): string;
  timer(timer: string): string;
  history(history: History): readonly string[];
  /**
   * Returns a summary of an actor's state for the model explorer's web page. If omitted, the page
   * shows the text lines returned by `local`.
   */
  card?(node: ActorView<Local>): Omit<NodeCard, 'name' | 'timers'>;
  /** Returns diagram notes that describe how an actor's state changed. */
  notes(before: Local, after: Local): readonly string[];
}
