import { assert, present } from '../../../src/base/assert.ts';
import type { RuleViolation } from '../../../src/checker/protocol.ts';
import { ProtocolMonitor } from '../../../src/node/monitors/protocol-monitor.ts';
import type { ProtocolObserver } from '../../../src/node/program/node-observer.ts';
import type { DriverTrace } from '../../../src/raft/driver/driver-ports.ts';
import type { RequestResult } from '../../../src/raft/member.ts';
import { latestConfiguration } from '../../../src/raft/protocol/configuration.ts';
import { EffectQueue } from '../../../src/raft/protocol/effect-queue.ts';
import type { Event, Step, TimerName, Transition } from '../../../src/raft/protocol/events.ts';
import type {
  ClientRequest,
  Configuration,
  Message,
  NodeId,
  Request,
  RequestReply,
  SessionStamp,
} from '../../../src/raft/protocol/messages.ts';
import { isPlausible } from '../../../src/raft/protocol/plausibility.ts';
import { snapshotOf } from '../../../src/raft/protocol/snapshots.ts';
import type { ProtocolConfig, State } from '../../../src/raft/protocol/state.ts';
import { step as protocolStep, recover } from '../../../src/raft/protocol/step.ts';
import { ProtocolDisk } from './disk.ts';
import { perform } from './effects.ts';
import { check, Invariants } from './invariants.ts';
import { type ClusterMember, encodeState } from './member.ts';
import { type ClusterOptions, entriesOf, members, messageOf, smallConfig } from './setup.ts';

export interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly message: Message;
  readonly id: string;
}

/** Every request so far, with the node that received it. */
export interface PendingRequest {
  readonly node: NodeId;
  readonly request: Request | 'read';
}

const heartbeatIntervalMs = 25;

/**
 * Protocol cores with nothing real between them: the test decides what is delivered, what becomes
 * durable, what times out, what time it is and who crashes. The rules of Raft are checked after
 * every event.
 */
export class ProtocolCluster {
  readonly members = new Map<NodeId, ClusterMember>();
  readonly names: readonly NodeId[];
  readonly initial: Configuration;
  network: Envelope[] = [];
  readonly pendingRequests = new Map<number, PendingRequest>();
  readonly replies = new Map<number, RequestReply>();
  /** Requests that were lost with a message, or with the node that was asked. */
  readonly unheard = new Set<number>();
  readonly invariants = new Invariants(this);
  /** The Raft invariant violations reported by the protocol monitor. */
  readonly violations: RuleViolation[] = [];
  readonly #watch = new ProtocolMonitor((broken) => this.violations.push(broken));
  readonly #observers = new Map<NodeId, ProtocolObserver>();
  /** Reports the outcome of each request to the monitor. */
  readonly #callers = new Map<number, (reported: RequestResult, applied: number) => void>();
  readonly #traceOf: ClusterOptions['traceOf'];
  readonly #traces = new Map<NodeId, DriverTrace>();
  #messages = 0;
  /** Links that lose everything, as long as this says so. */
  isCut: (from: NodeId, to: NodeId) => boolean = () => false;
  nowMs = 0;
  readonly #step: Step;
  readonly config: Omit<ProtocolConfig, 'id' | 'initial'>;
  readonly #joining: readonly NodeId[];
  readonly #continues: boolean;
  #draw: number;
  readonly #postponed: { readonly name: NodeId; readonly event: Event }[] = [];

  constructor(
    names: readonly NodeId[],
    {
      config = {},
      joining = [],
      logs = {},
      step = protocolStep,
      seed = 1,
      traceOf,
      goesOn = false,
    }: ClusterOptions = {},
  ) {
    this.names = [...names, ...joining];
    this.initial = members(...names);
    this.#joining = joining;
    this.config = { ...smallConfig, ...config };
    this.#step = step;
    this.#draw = seed;
    this.#traceOf = traceOf;
    this.#continues = goesOn;
    for (const name of this.names) {
      const disk = new ProtocolDisk((logs[name] ?? []).map(messageOf));
      const first = recover(this.#configOf(name), disk.recover(), 0).state;
      const idle = { effects: this.#effectsOf(name), delivered: [], timers: new Map(), configured: [] };
      const clock = { rate: 1, fromMs: 0, atMs: 0 };
      this.members.set(name, { state: first, disk, up: false, clock, ...idle });
      this.restart(name);
    }
  }

  member(name: NodeId): ClusterMember {
    return present(this.members.get(name), `${name} is a member`);
  }

  state(name: NodeId): State {
    return this.member(name).state;
  }

  /** The leader of the highest term. */
  get leader(): NodeId | null {
    const leading = this.names.filter((name) => this.member(name).up && this.state(name).role.name === 'leader');
    return leading.sort((a, b) => this.state(b).term - this.state(a).term)[0] ?? null;
  }

  clock(name: NodeId): number {
    const { rate, fromMs, atMs } = this.member(name).clock;
    return atMs + (this.nowMs - fromMs) * rate;
  }

  /** From now on its clock goes `rate` times as fast as time. */
  speedUpClock(name: NodeId, rate: number): void {
    this.member(name).clock = { rate, fromMs: this.nowMs, atMs: this.clock(name) };
  }

  event(name: NodeId, event: Event): void {
    const member = this.member(name);
    if (!member.up) {
      return;
    }
    const before = member.state;
    const transition = this.#step(before, event);
    for (const observers of [this.#observers, this.#traces]) {
      observers.get(name)?.onStep(before, transition.state, [event], transition.effects);
    }
    this.#checkInvariants();
    this.invariants.afterStep(name, before, transition.state);
    this.#take(name, member, transition);
    for (let next = this.#postponed.shift(); next !== undefined; next = this.#postponed.shift()) {
      this.event(next.name, next.event);
    }
  }

  timeout(name: NodeId, timer: TimerName = 'election'): void {
    this.member(name).timers.delete(timer);
    this.event(name, { type: 'timeout', timer, nowMs: this.clock(name) });
  }

  request(name: NodeId, requestId: number, request: Request): void {
    this.requests(name, [{ requestId, request }]);
  }

  /** Several requests in one event. */
  requests(name: NodeId, requested: readonly ClientRequest[]): void {
    if (!this.member(name).up) {
      return;
    }
    for (const { requestId, request } of requested) {
      this.#submit(name, requestId, request);
    }
    this.event(name, { type: 'request', requests: requested });
  }

  broadcast(name: NodeId, requestId: number, text = `m${requestId}`, stamp: SessionStamp | null = null): void {
    this.request(name, requestId, { type: 'broadcast', payload: new TextEncoder().encode(text), stamp });
  }

  read(name: NodeId, requestId: number): void {
    if (!this.member(name).up) {
      return;
    }
    this.#submit(name, requestId, 'read');
    this.event(name, { type: 'read', requestId, nowMs: this.clock(name) });
  }

  /** Makes the oldest `count` unsynced writes durable; all of them by default. */
  sync(name: NodeId, count = Number.POSITIVE_INFINITY): void {
    const member = this.member(name);
    const write = member.disk.sync(count);
    if (write === null) {
      return;
    }
    this.#traces.get(name)?.onDurable?.(write);
    member.effects.onDurable(write);
    this.event(name, { type: 'persisted', write });
  }

  /** Takes a snapshot of what was delivered; it is durable after `store`. */
  snapshot(name: NodeId): void {
    const { state, disk, delivered, up } = this.member(name);
    const snapshot = snapshotOf(state);
    if (!up || snapshot === null || snapshot.index === (state.snapshot?.index ?? 0)) {
      return;
    }
    this.invariants.snapshotTaken(name, snapshot);
    this.#observers.get(name)?.onPersisted(snapshot.position);
    disk.storing.push({ snapshot, data: encodeState(name, this.nowMs, delivered), origin: 'local' });
  }

  /** Makes the oldest snapshot that is being stored durable. */
  store(name: NodeId): void {
    const stored = this.member(name).disk.store();
    if (stored === null) {
      return;
    }
    const { snapshot, origin } = stored;
    this.event(name, { type: 'snapshot-stored', snapshot, origin });
  }

  crash(name: NodeId, survivingWrites = 0, survivingSnapshots = 0): void {
    const member = this.member(name);
    member.up = false;
    for (const [requestId, { node }] of this.pendingRequests) {
      if (node === name) {
        this.unheard.add(requestId);
      }
    }
    member.disk.crash(survivingWrites, survivingSnapshots);
  }

  restart(name: NodeId): void {
    const member = this.member(name);
    member.up = true;
    member.effects = this.#effectsOf(name);
    member.delivered = [];
    member.timers.clear();
    this.#observers.set(
      name,
      this.#watch.observer(name, () => this.clock(name)),
    );
    if (this.#traceOf !== undefined) {
      this.#traces.set(name, this.#traceOf(name));
    }
    this.#take(name, member, recover(this.#configOf(name), member.disk.recover(), this.clock(name)));
  }

  /** Delivers one message of the network, by index. */
  deliver(index: number): void {
    const [envelope] = this.network.splice(index, 1);
    if (envelope === undefined) {
      return;
    }
    const { from, to, message, id } = envelope;
    if (this.isCut(from, to) || !this.member(to).up) {
      this.#lose(envelope);
      return;
    }
    this.#traces.get(to)?.onMessage('receive', from, to, message, id);
    // A driver would drop what no node of the same cluster can send.
    assert(isPlausible(this.state(to), message), () => `${to} can take ${JSON.stringify(message)} for a true message`);
    this.event(to, { type: 'receive', from, message, nowMs: this.clock(to) });
  }

  drop(matches: (envelope: Envelope) => boolean): void {
    const dropped = this.network.filter(matches);
    for (const envelope of dropped) {
      this.#lose(envelope);
    }
    this.network = this.network.filter((envelope) => !dropped.includes(envelope));
  }

  /** Messages between these nodes and the others are lost from now on. */
  cutOff(...apart: readonly NodeId[]): void {
    this.isCut = (from, to) => apart.includes(from) !== apart.includes(to);
  }

  heal(): void {
    this.isCut = () => false;
  }

  /**
   * Syncs and delivers until nothing is left to do; messages between `apart` nodes and others are
   * lost.
   */
  settle(apart: readonly NodeId[] = []): void {
    for (let round = 0; round < 20_000; round++) {
      for (const name of this.names) {
        this.#settleDisk(name);
      }
      this.drop(({ from, to }) => apart.includes(from) !== apart.includes(to));
      if (this.network.length === 0) {
        return;
      }
      this.deliver(0);
    }
    throw new Error('the cluster does not settle');
  }

  /** Advances time without firing timers. */
  wait(ms: number): void {
    this.nowMs += ms;
  }

  /** Time passes, timers fire when they are due, and everything else takes no time. */
  pass(ms: number): void {
    const end = this.nowMs + ms;
    this.settle();
    for (;;) {
      const [next] = this.names
        .flatMap((name) => [...this.member(name).timers].map(([timer, { dueMs }]) => ({ name, timer, dueMs })))
        .filter(({ name, dueMs }) => this.member(name).up && dueMs <= end)
        .sort((a, b) => a.dueMs - b.dueMs);
      if (next === undefined) {
        break;
      }
      this.nowMs = Math.max(this.nowMs, next.dueMs);
      this.timeout(next.name, next.timer);
      this.settle();
    }
    this.nowMs = end;
  }

  /** How many requests of a type have succeeded. */
  done(type: Request['type'] | 'read'): number {
    const requested = [...this.pendingRequests].filter(
      ([, { request }]) => (request === 'read' ? 'read' : request.type) === type,
    );
    return requested.filter(([requestId]) => this.replies.get(requestId)?.ok).length;
  }

  /** The deliveries of a node, as text. */
  delivered(name: NodeId): string[] {
    return this.member(name).delivered.map(({ text }) => text);
  }

  /** The log of a node as terms, e.g. [1, 1, 2]. */
  terms(name: NodeId): number[] {
    return entriesOf(this.state(name)).map((entry) => entry.term);
  }

  #submit(node: NodeId, requestId: number, request: Request | 'read'): void {
    this.pendingRequests.set(requestId, { node, request });
    if (request !== 'read' && request.type !== 'broadcast') {
      return;
    }
    const reported = this.#observers.get(node)?.onRequest(request === 'read' ? null : request);
    if (reported !== undefined) {
      this.#callers.set(requestId, reported);
    }
  }

  /** The caller of a request gets its response. */
  recordReply(name: NodeId, requestId: number, reply: RequestReply): void {
    this.invariants.onReply(name, requestId, reply);
    this.replies.set(requestId, reply);
    // The core speaks only for one attempt of a session's message. `Raft` adds up all of them.
    const request = this.pendingRequests.get(requestId)?.request;
    const isAttempt = request !== 'read' && request?.type === 'broadcast' && request.stamp !== null;
    const result = isAttempt && !reply.ok ? { ...reply, definite: false } : reply;
    this.#callers.get(requestId)?.(result, this.member(name).delivered.length);
    this.#checkInvariants();
  }

  /** If a request is lost on its way, its client hears nothing of it. */
  #lose({ message }: Envelope): void {
    for (const requestId of requestsIn(message)) {
      this.unheard.add(requestId);
    }
  }

  #settleDisk(name: NodeId): void {
    const member = this.member(name);
    if (!member.up) {
      return;
    }
    while (member.disk.unsynced.length > 0 || member.disk.storing.length > 0) {
      this.sync(name);
      this.store(name);
    }
  }

  #configOf(id: NodeId): ProtocolConfig {
    return { ...this.config, id, initial: this.#joining.includes(id) ? [] : this.initial };
  }

  #effectsOf(name: NodeId): EffectQueue {
    return new EffectQueue((effect) => perform(this, name, this.member(name), effect));
  }

  #take(name: NodeId, member: ClusterMember, { state, effects }: Transition): void {
    member.state = state;
    member.effects.submit(effects);
    check(latestConfiguration(state) === member.configured, `${name} was configured otherwise`);
  }

  #checkInvariants(): void {
    const [broken] = this.violations;
    check(this.#continues || broken === undefined, () => `${broken?.rule}: ${broken?.sentence}`);
  }

  /** A message is on its way. */
  post(from: NodeId, to: NodeId, message: Message): void {
    const id = String(++this.#messages);
    this.#observers.get(from)?.onMessage('send', from, to, message, id);
    this.#traces.get(from)?.onMessage('send', from, to, message, id);
    this.#checkInvariants();
    this.network.push({ from, to, message, id });
  }

  /** A message of a node to itself comes after the step that made it. */
  postpone(name: NodeId, event: Event): void {
    this.#postponed.push({ name, event });
  }

  /** The timer's duration. An election timeout is randomized each time. */
  durationOf(timer: TimerName): number {
    if (timer === 'heartbeat') {
      return heartbeatIntervalMs;
    }
    this.#draw = (Math.imul(this.#draw, 1_664_525) + 1_013_904_223) >>> 0;
    return this.config.minElectionTimeoutMs * (1 + this.#draw / 2 ** 32);
  }
}

/** The requests in this message, or those that it responds. */
function requestsIn(message: Message): readonly number[] {
  if (message.kind === 'forward') {
    return message.requests.map(({ requestId }) => requestId);
  }
  if (message.kind === 'forward-responses') {
    return message.responses.map(({ requestId }) => requestId);
  }
  return message.kind === 'forward-read' || message.kind === 'read-index' ? [message.requestId] : [];
}
