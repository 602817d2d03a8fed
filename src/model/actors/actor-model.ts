// Turns a system of actors (`actor.ts`) into a `Model` that the searches can explore.
//
// A state is a short array of integers, called *words*. In order, they hold the number of crashes,
// a bitmask of the delivered inputs, the history, each actor's local state, and an *envelope* (a
// message with its sender and receiver) for each message in flight. Here, the *history* is not a
// Jepsen history, but the facts that actors have recorded so that properties can refer to the past.
//
// Histories, local states and envelopes are stored once in a `ComponentStore`, and the words hold
// their IDs. So a step copies the array and replaces a few IDs; `ActorTransitions` computes and
// caches the new IDs. Actors are also called nodes, and are identified by their index.
//
// States are never modified once they are returned.

import { assert, present } from '../../base/assert.ts';
import type { Fingerprint } from '../fingerprint.ts';
import type { DiagramStep, Model, Property } from '../model.ts';
import type { StateView } from '../state-view.ts';
import type { ActorSystem, SystemView } from './actor.ts';
import { type ComponentMemory, ComponentStore } from './component-store.ts';
import { SystemFormatter } from './formatter.ts';
import { createModelNetwork, type ModelNetwork } from './network.ts';
import { StateHasher, type SystemState, stateLayout } from './state-hash.ts';
import { Permutations } from './symmetry.ts';
import { type ActorAction, type ActorOutcome, ActorTransitions, type Envelope, noId } from './transitions.ts';

/** The delivered inputs are a bitmask in one word of the state. */
const maxInputs = 30;

/**
 * The model of an `ActorSystem`. Its actions are the deliveries and losses of messages, and each
 * actor's timeouts, inputs, choices, crashes and restarts. An input comes from outside, like a
 * client's request. A choice is a spontaneous step, such as the actor's disk finishing a write.
 */
export class ActorModel<Local, Message, Input, History> implements Model<SystemState, ActorAction> {
  readonly name: string;
  readonly properties: readonly Property<SystemState>[];
  /** The actors' names, which label the columns of a sequence diagram. */
  readonly lifelines: readonly string[];
  readonly #system: ActorSystem<Local, Message, Input, History>;
  readonly #store: ComponentStore;
  readonly #transitions: ActorTransitions<Local, Message, Input, History>;
  readonly #network: ModelNetwork;
  /**
   * The index at which the in-flight messages begin in the integer array that encodes a system
   * state.
   */
  readonly #messagesStart: number;
  readonly #hash: StateHasher<Local, Message, Input, History>;
  readonly #formatter: SystemFormatter<Local, Message, Input, History>;
  /** The last state that `view` decoded. All properties ask for the same state in turn. */
  #cachedState: SystemState | null = null;
  #cachedView: SystemView<Local, History> | null = null;

  /**
   * States refer to actor states, messages and histories by ID. To share these IDs with another
   * model of the same system, such as one on another thread, pass that model's `memory`.
   */
  constructor(system: ActorSystem<Local, Message, Input, History>, memory?: ComponentMemory) {
    assert(system.inputs.length <= maxInputs, `a model must have at most ${maxInputs} inputs`);
    this.#system = system;
    this.name = system.name;
    this.lifelines = system.names;

    this.#store = memory === undefined ? ComponentStore.empty() : new ComponentStore(memory);
    this.#transitions = new ActorTransitions(system, this.#store);
    this.#network = createModelNetwork(system.network, (envelope) => this.#channelOf(envelope));
    this.#messagesStart = stateLayout.nodes + system.names.length;

    const channelOf = system.network === 'ordered' ? (envelope: number) => this.#channelOf(envelope) : null;
    // With symmetry, states that differ only by a renaming of the actors get the same hash.
    const permutations = system.symmetry === null ? null : new Permutations(system, system.symmetry, this.#store);
    this.#hash = new StateHasher(this.#store, permutations, this.#messagesStart, channelOf);

    this.#formatter = new SystemFormatter(system, this.#transitions);
    this.properties = system.properties.map(({ name, expectation, holds }) => ({
      name,
      expectation,
      holds: (state) => holds(this.view(state)),
    }));
  }

  get memory(): ComponentMemory {
    return this.#store.memory;
  }

  initialStates(): SystemState[] {
    const { names, history } = this.#system;
    const crashCount = 0;
    const deliveredInputs = 0;
    const historyId = this.#store.idOf({ history: history.initial });
    const words = [crashCount, deliveredInputs, historyId, ...names.map(() => noId)];

    // Starting an actor replaces its `noId` placeholder with the ID of its initial state.
    for (const id of names.keys()) {
      this.#apply(words, id, this.#transitions.start(id));
    }
    return [words];
  }

  actions(state: SystemState): ActorAction[] {
    const actions: ActorAction[] = [];
    this.#addMessageActions(state, actions);
    for (let node = 0; node < this.#system.names.length; node++) {
      this.#addActorEvents(state, node, actions);
    }
    return actions;
  }

  #addMessageActions(state: SystemState, actions: ActorAction[]): void {
    const { lossy } = this.#system;
    for (let index = this.#messagesStart; index < state.length; index++) {
      if (!this.#network.isDeliverable(state, this.#messagesStart, index)) {
        continue;
      }
      const envelope = state[index]!;
      const { to } = this.envelope(envelope);
      if (this.#transitions.enabledEvents(this.#localStateId(state, to)).up) {
        actions.push({ kind: 'deliver', envelope });
      }
      if (lossy) {
        actions.push({ kind: 'drop', envelope });
      }
    }
  }

  #addActorEvents(state: SystemState, node: number, actions: ActorAction[]): void {
    const { maxCrashes, inputs } = this.#system;
    const { up, events, crashes } = this.#transitions.enabledEvents(this.#localStateId(state, node));
    for (const event of events) {
      actions.push(event);
    }
    if (state[stateLayout.crashes]! < maxCrashes) {
      for (const crash of crashes) {
        actions.push(crash);
      }
    }
    if (!up) {
      return;
    }
    for (let index = 0; index < inputs.length; index++) {
      if (this.#canReceiveInput(state, node, index)) {
        actions.push({ kind: 'input', node, index, description: '' });
      }
    }
  }

  /** Returns the state after an action, or null if the action has no effect. */
  next(state: SystemState, action: ActorAction): SystemState | null {
    if (action.kind === 'deliver') {
      return this.#deliver(state, action.envelope);
    }

    const words = state.slice();
    if (action.kind === 'drop') {
      this.#network.drop(words, this.#messagesStart, action.envelope);
      return words;
    }

    const { kind, node, index } = action;
    const outcome = this.#transitions.applyEvent(this.#localStateId(state, node), kind, index);
    if (outcome === null) {
      return null;
    }

    if (kind === 'crash') {
      words[stateLayout.crashes]! += 1;
    }
    if (kind === 'input') {
      words[stateLayout.inputs]! |= 1 << index;
    }
    this.#apply(words, node, outcome);
    return words;
  }

  #deliver(state: SystemState, envelope: number): SystemState | null {
    const { to } = this.envelope(envelope);
    const outcome = this.#transitions.deliver(this.#localStateId(state, to), envelope);
    // An ordered network removes a message even if it has no effect. Otherwise it would block the
    // next message in its channel.
    if (outcome === null && this.#system.network !== 'ordered') {
      return null;
    }

    const words = state.slice();
    this.#network.deliver(words, this.#messagesStart, envelope);
    if (outcome !== null) {
      this.#apply(words, to, outcome);
    }
    return words;
  }

  /**
   * Updates the encoded system state `words` with the result of an actor's step: its new local
   * state, sent messages and recorded facts.
   */
  #apply(words: number[], id: number, { stateId, sent, observed }: ActorOutcome): void {
    words[stateLayout.nodes + id] = stateId;
    for (const envelope of sent) {
      this.#network.send(words, this.#messagesStart, envelope);
    }
    if (observed !== noId) {
      words[stateLayout.history] = this.#transitions.observe(words[stateLayout.history]!, id, observed);
    }
  }

  /**
   * Whether actor `id` may receive an external input now. The input must not have been delivered
   * yet, and must be addressed to this actor or to any actor. If its `after` field names another
   * input, that one must already have been delivered.
   */
  #canReceiveInput(state: SystemState, id: number, input: number): boolean {
    const { to, after } = present(this.#system.inputs[input], 'the input index must be in range');
    const deliveredInputs = state[stateLayout.inputs]!;
    if ((deliveredInputs & (1 << input)) !== 0 || (to !== 'any' && to !== id)) {
      return false;
    }
    return after === null || (deliveredInputs & (1 << after)) !== 0;
  }

  /** Whether a state is within the bounds that the system sets for the search. */
  withinBoundary(state: SystemState): boolean {
    return this.#system.withinBoundary === undefined || this.#system.withinBoundary(this.view(state));
  }

  fingerprint(state: SystemState, into: Fingerprint): void {
    this.#hash.compute(state, into);
  }

  pack(state: SystemState): readonly number[] {
    return state;
  }

  unpack(words: readonly number[]): SystemState {
    return words;
  }

  /**
   * Decodes a system state into the form that the model's properties inspect: the actors' local
   * states and the history.
   */
  view(state: SystemState): SystemView<Local, History> {
    if (state === this.#cachedState && this.#cachedView !== null) {
      return this.#cachedView;
    }

    const nodes = this.#system.names.map((_, id) => this.#transitions.node(this.#localStateId(state, id)));
    const { history } = this.#store.value(state[stateLayout.history]!) as { history: History };
    this.#cachedState = state;
    this.#cachedView = { nodes, history };
    return this.#cachedView;
  }

  /** Returns the message with the given ID. */
  envelope(id: number): Envelope<Message> {
    return this.#transitions.envelope(id);
  }

  describeAction(action: ActorAction): string {
    return this.#formatter.action(action);
  }

  describeState(state: SystemState): string[] {
    return this.#formatter.state(this.view(state), this.#envelopesOf(state));
  }

  viewState(state: SystemState): StateView | null {
    return this.#formatter.view(this.view(state), this.#envelopesOf(state));
  }

  diagramStep(state: SystemState, action: ActorAction): DiagramStep {
    const after = this.next(state, action);
    assert(after !== null, 'every action on a path must change the state');
    return this.#formatter.step(this.view(state), this.view(after), action, this.#sentBy(state, action));
  }

  #sentBy(state: SystemState, action: ActorAction): readonly number[] {
    if (action.kind === 'drop') {
      return [];
    }
    if (action.kind === 'deliver') {
      const { to } = this.envelope(action.envelope);
      return this.#transitions.deliver(this.#localStateId(state, to), action.envelope)?.sent ?? [];
    }
    const { kind, node, index } = action;
    return this.#transitions.applyEvent(this.#localStateId(state, node), kind, index)?.sent ?? [];
  }

  #envelopesOf(state: SystemState): Envelope<Message>[] {
    return state.slice(this.#messagesStart).map((envelope) => this.#transitions.envelope(envelope));
  }

  #localStateId(state: SystemState, id: number): number {
    return state[stateLayout.nodes + id]!;
  }

  /** Returns the number of a message's channel. Each pair of sender and receiver has its own. */
  #channelOf(envelope: number): number {
    const { from, to } = this.#transitions.envelope(envelope);
    return from * this.#system.names.length + to;
  }
}
