import { assert, present } from '../../base/assert.ts';
import type { Fingerprint } from '../fingerprint.ts';
import type { DiagramStep, Model, Property } from '../model.ts';
import type { StateView } from '../state-view.ts';
import type { ActorSystem, SystemView } from './actor.ts';
import { type ComponentMemory, ComponentStore } from './component-store.ts';
import { type ModelNetwork, networkOf } from './network.ts';
import { place, StateHash, type SystemState } from './state-hash.ts';
import { Permutations } from './symmetry.ts';
import { type ActorAction, type ActorOutcome, ActorTransitions, type Envelope } from './transitions.ts';
import { SystemWords } from './words.ts';

export class ActorModel<Local, Message, Input, Past> implements Model<SystemState, ActorAction> {
  readonly name: string;
  readonly properties: readonly Property<SystemState>[];
  readonly lifelines: readonly string[];
  readonly #system: ActorSystem<Local, Message, Input, Past>;
  readonly #store: ComponentStore;
  readonly #transitions: ActorTransitions<Local, Message, Input, Past>;
  readonly #network: ModelNetwork;
  /** The index of the first message in a state array. */
  readonly #start: number;
  readonly #hash: StateHash<Local, Message, Input, Past>;
  readonly #words: SystemWords<Local, Message, Input, Past>;
  #viewed: SystemState | null = null;
  #view: SystemView<Local, Past> | null = null;

  /**
   * States refer to actor states, messages and histories by ID. To share these IDs with another model of the same system, such as one on another
   * thread, pass that model's `memory`.
   */
  constructor(system: ActorSystem<Local, Message, Input, Past>, memory?: ComponentMemory) {
    assert(system.inputs.length <= 30, 'each input has a bit');
    this.#system = system;
    this.name = system.name;
    this.lifelines = system.names;
    this.#store = memory === undefined ? ComponentStore.empty() : new ComponentStore(memory);
    this.#transitions = new ActorTransitions(system, this.#store);
    this.#network = networkOf(system.network, (envelope) => this.#channelOf(envelope));
    this.#start = place.nodes + system.names.length;
    const channelOf = system.network === 'ordered' ? (envelope: number) => this.#channelOf(envelope) : null;
    const permutations = system.symmetry === null ? null : new Permutations(system, system.symmetry, this.#store);
    this.#hash = new StateHash(this.#store, permutations, this.#start, channelOf);
    this.#words = new SystemWords(system, this.#transitions);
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
    const words = [0, 0, this.#store.idOf({ past: history.initial }), ...names.map(() => 0)];
    for (const id of names.keys()) this.#apply(words, id, this.#transitions.start(id));
    return [words];
  }

  actions(state: SystemState): ActorAction[] {
    const { lossy, maxCrashes, names, inputs } = this.#system;
    const actions: ActorAction[] = [];
    for (let at = this.#start; at < state.length; at++) {
      if (!this.#network.mayLeave(state, this.#start, at)) continue;
      const envelope = state[at] as number;
      const { to } = this.envelope(envelope);
      if (this.#transitions.prospects(this.#nodeOf(state, to)).up) actions.push({ kind: 'deliver', envelope });
      if (lossy) actions.push({ kind: 'drop', envelope });
    }
    const mayCrash = (state[place.crashes] as number) < maxCrashes;
    for (let node = 0; node < names.length; node++) {
      const { up, events, crashes } = this.#transitions.prospects(this.#nodeOf(state, node));
      for (const event of events) actions.push(event);
      if (mayCrash) for (const crash of crashes) actions.push(crash);
      for (let which = 0; up && which < inputs.length; which++) {
        if (this.#mayBeGiven(state, node, which)) actions.push({ kind: 'input', node, which, words: '' });
      }
    }
    return actions;
  }

  next(state: SystemState, action: ActorAction): SystemState | null {
    if (action.kind === 'deliver') return this.#delivered(state, action.envelope);
    const words = state.slice();
    if (action.kind === 'drop') {
      this.#network.lose(words, this.#start, action.envelope);
      return words;
    }
    const { kind, node, which } = action;
    const outcome = this.#transitions.happen(this.#nodeOf(state, node), kind, which);
    if (outcome === null) return null;
    if (kind === 'crash') words[place.crashes] = (words[place.crashes] as number) + 1;
    if (kind === 'input') words[place.inputs] = (words[place.inputs] as number) | (1 << which);
    this.#apply(words, node, outcome);
    return words;
  }

  #delivered(state: SystemState, envelope: number): SystemState | null {
    const { to } = this.envelope(envelope);
    const outcome = this.#transitions.deliver(this.#nodeOf(state, to), envelope);
    // An ordered network removes a message even if it has no effect. Otherwise it would block the next message in its channel.
    if (outcome === null && this.#system.network !== 'ordered') return null;
    const words = state.slice();
    this.#network.deliver(words, this.#start, envelope);
    if (outcome !== null) this.#apply(words, to, outcome);
    return words;
  }

  /** Applies an actor's outcome to `words`, the encoded next state. */
  #apply(words: number[], id: number, { node, sent, observed }: ActorOutcome): void {
    words[place.nodes + id] = node;
    for (const envelope of sent) this.#network.send(words, this.#start, envelope);
    if (observed !== 0) words[place.past] = this.#transitions.observe(words[place.past] as number, id, observed);
  }

  /**
   * Whether actor `id` may receive an external input now. The input must not have been delivered yet, and must be addressed to this actor or to any
   * actor. If its `after` field names another input, that one must already have been delivered.
   */
  #mayBeGiven(state: SystemState, id: number, input: number): boolean {
    const { to, after } = present(this.#system.inputs[input], 'the input is known');
    const given = state[place.inputs] as number;
    if ((given & (1 << input)) !== 0 || (to !== 'any' && to !== id)) return false;
    return after === null || (given & (1 << after)) !== 0;
  }

  withinBoundary(state: SystemState): boolean {
    return this.#system.withinBoundary === undefined || this.#system.withinBoundary(this.view(state));
  }

  fingerprint(state: SystemState, into: Fingerprint): void {
    this.#hash.of(state, into);
  }

  pack(state: SystemState): readonly number[] {
    return state;
  }

  unpack(words: readonly number[]): SystemState {
    return words;
  }

  /** Returns the view of a state that is passed to properties. */
  view(state: SystemState): SystemView<Local, Past> {
    if (state === this.#viewed && this.#view !== null) return this.#view;
    const nodes = this.#system.names.map((_, id) => this.#transitions.node(state[place.nodes + id] as number));
    const { past } = this.#store.value(state[place.past] as number) as { past: Past };
    this.#viewed = state;
    this.#view = { nodes, past };
    return this.#view;
  }

  /** Returns the message with the given ID. */
  envelope(id: number): Envelope<Message> {
    return this.#transitions.envelope(id);
  }

  describeAction(action: ActorAction): string {
    return this.#words.action(action);
  }

  describeState(state: SystemState): string[] {
    return this.#words.state(this.view(state), this.#envelopesOf(state));
  }

  viewState(state: SystemState): StateView | null {
    return this.#words.view(this.view(state), this.#envelopesOf(state));
  }

  diagramStep(state: SystemState, action: ActorAction): DiagramStep {
    const after = this.next(state, action);
    assert(after !== null, 'an action of a path changes something');
    return this.#words.step(this.view(state), this.view(after), action, this.#sentBy(state, action));
  }

  #sentBy(state: SystemState, action: ActorAction): readonly number[] {
    if (action.kind === 'drop') return [];
    if (action.kind === 'deliver') {
      const { to } = this.#transitions.envelope(action.envelope);
      return this.#transitions.deliver(this.#nodeOf(state, to), action.envelope)?.sent ?? [];
    }
    const { kind, node, which } = action;
    return this.#transitions.happen(this.#nodeOf(state, node), kind, which)?.sent ?? [];
  }

  #envelopesOf(state: SystemState): Envelope<Message>[] {
    return state.slice(this.#start).map((envelope) => this.#transitions.envelope(envelope));
  }

  #nodeOf(state: SystemState, id: number): number {
    return state[place.nodes + id] as number;
  }

  #channelOf(envelope: number): number {
    const { from, to } = this.#transitions.envelope(envelope);
    return from * this.#system.names.length + to;
  }
}
