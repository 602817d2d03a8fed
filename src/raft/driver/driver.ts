import { present, unreachable } from '../../base/assert.ts';
import { type Callback, ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { nowMs } from '../../base/ports/clock.ts';
import { brokenInvariant, failedDisk, stoppedError } from '../errors.ts';
import { Notices } from '../notices.ts';
import { leavingMembers } from '../protocol/configuration.ts';
import type { Effect, Event, Step, TimerName, Transition } from '../protocol/events.ts';
import { HeldEffects } from '../protocol/held-effects.ts';
import type { Message, NodeId, Request, SnapshotMeta } from '../protocol/messages.ts';
import { isPlausible } from '../protocol/plausibility.ts';
import { leaderOf, type State } from '../protocol/state.ts';
import { recover, stepTogether } from '../protocol/step.ts';
import { lengthError } from '../requests/message-bytes.ts';
import type { Recovered } from '../storage/storage.ts';
import { type Application, ApplicationQueue } from './application-queue.ts';
import { AskedRequests } from './asked-requests.ts';
import { Compactor } from './compactor.ts';
import type { DriverEvents, DriverPorts, DriverSettings } from './driver-ports.ts';
import { ElectionBackoff } from './election-backoff.ts';
import { SnapshotStore, type SnapshotTimes } from './snapshot-store.ts';
import { Timers } from './timers.ts';
import { type Place, WaitingRequests } from './waiting-requests.ts';

/** Runs the protocol on real or simulated ports by feeding it events and performing its effects. */
export class RaftDriver {
  readonly #settings: DriverSettings;
  readonly #ports: DriverPorts;
  readonly #events: DriverEvents;
  readonly #step: typeof stepTogether;
  readonly #timers: Timers;
  readonly #application: ApplicationQueue;
  readonly #snapshots: SnapshotStore;
  readonly #compactor: Compactor;
  readonly #waiting: WaitingRequests;
  readonly #effects = new HeldEffects((effect) => this.#perform(effect));
  readonly #inbox: Event[] = [];
  readonly #asked = new AskedRequests();
  /** The IDs of requests whose callers have stopped waiting. */
  readonly #givenUp: number[] = [];
  readonly #notices: Notices;
  #state: State | null = null;
  #backoff: ElectionBackoff | null = null;
  #turnIsDue = false;
  /**
   * Whether this node knows the log ID, the random ID that identifies its cluster's log. The ID is in the first entry, so it is final only once that
   * entry is committed.
   */
  #hasLog: boolean;
  /** The callers of `stop` that are waiting for the storage to close. */
  readonly #closing: Callback<void>[] = [];
  #closed: Outcome<void> | null = null;
  #stopped = false;

  constructor(settings: DriverSettings, ports: DriverPorts, application: Application, events: DriverEvents) {
    this.#settings = settings;
    this.#ports = ports;
    this.#events = events;
    this.#hasLog = settings.hasLog;
    this.#notices = new Notices(ports.clock, events.noticed);
    this.#step = ports.step === undefined ? stepTogether : oneByOne(ports.step);
    this.#timers = new Timers(ports.clock, ports.random, settings.timing, (timer) => this.#onTimeout(timer));
    this.#waiting = new WaitingRequests(ports.clock, settings.boot, (requestId) => {
      this.#givenUp.push(requestId);
      this.#asked.end(requestId);
      this.#turnSoon();
    });
    this.#application = new ApplicationQueue(application, ports.clock, (act) => this.#guarded(act));
    this.#snapshots = new SnapshotStore(ports.storage, ports.clock, (error) => this.fail(failedDisk(error)));
    this.#compactor = new Compactor(settings, ports.random, this.#application, this.#snapshots);
  }

  /** Recovers state from storage, starts the transport, and then begins running the protocol. */
  start(done: Callback<void>): void {
    const storageEvents = {
      durable: (write: number) => this.#onDurable(write),
      failed: (error: ChaosError) => this.fail(failedDisk(error)),
    };
    const started = (outcome: Outcome<void>): void => {
      if (outcome.ok && this.#stopped) done(failure(stoppedError(null, false)));
      else if (outcome.ok) done(outcome);
      // Close the storage and transport before reporting the failure.
      else this.stop(() => done(outcome));
    };
    this.#ports.storage.open(storageEvents, (opened) => {
      if (opened.ok && !this.#stopped) this.#recover(opened.value, started);
      else started(opened.ok ? success(undefined) : opened);
    });
  }

  /** The protocol state, or null until the node has started. */
  get state(): State | null {
    return this.#state;
  }

  get snapshotTimes(): SnapshotTimes {
    return this.#snapshots.times;
  }

  /** Streams a stored snapshot's data. Throws `no-snapshot` if newer snapshots have replaced it. */
  snapshotPieces(index: number): AsyncIterable<Uint8Array> {
    return this.#snapshots.pieces(index);
  }

  /** Sends a request to the leader. Calls `done` with the request's place in the log once it is committed, or with a `RaftError`. */
  request(request: Request, timeoutMs: number, done: Callback<Place>): void {
    const error = request.type === 'broadcast' ? lengthError(request.payload) : null;
    if (error !== null) {
      this.#ports.clock.soon(() => done(failure(error)));
      return;
    }
    this.#asked.push({ requestId: this.#waiting.add(timeoutMs, done), request });
    this.#turnSoon();
  }

  /**
   * Calls `done` once this node has delivered every message that was committed on any node at the time of the call. Reading local state in `done` is
   * linearizable. Fails with the same errors as `request`.
   */
  readBarrier(timeoutMs: number, done: Callback<Place>): void {
    this.#waiting.addRead(timeoutMs, done);
    this.#turnSoon();
  }

  /** Stops immediately, as in a crash: writes that are not yet durable may be lost. Pending requests fail with `stopped`. */
  stop(done: Callback<void> = () => {}): void {
    this.#end(null, done);
  }

  /** Stops the node. `failure` is the cause, or null if the user requested the stop. */
  #end(failure: ChaosError | null, done: Callback<void> = () => {}): void {
    this.#closing.push(done);
    if (this.#stopped) {
      this.#reportClosed();
      return;
    }
    this.#stopped = true;
    this.#timers.stop();
    this.#ports.transport.stop();
    this.#ports.storage.close((outcome) => {
      this.#closed = outcome;
      this.#reportClosed();
    });
    // The error is not marked as `definite`, because requests in progress may have taken effect.
    this.#waiting.endAll(stoppedError(failure, false));
  }

  #reportClosed(): void {
    const outcome = this.#closed;
    if (outcome === null) return;
    for (const done of this.#closing.splice(0)) done(outcome);
  }

  #recover({ durable, tornBytes }: Recovered, done: Callback<void>): void {
    if (tornBytes > 0) {
      const what = `dropped ${tornBytes} bytes of an incomplete record from the end of the log. That is harmless after a crash or a failed write; otherwise the file was truncated, and more may be missing`;
      this.#events.noticed(what, 'unfinished-write', 1);
    }
    const { transport, clock } = this.#ports;
    transport.start(this.#transportEvents(), (started) => {
      if (started.ok && !this.#stopped) this.#begin(recover(this.#settings.config, durable, nowMs(clock)));
      done(started);
    });
  }

  #transportEvents() {
    const { id } = this.#settings.config;
    const { trace } = this.#events;
    return {
      received: (from: NodeId, message: Message, name: string) => {
        trace?.message('receive', from, id, message, name);
        if (this.#state === null || isPlausible(this.#state, message)) {
          this.#dispatch({ type: 'receive', from, message, nowMs: nowMs(this.#ports.clock) });
        } else {
          const what = `ignored a ${message.kind} of ${from} with numbers that no cluster has reached`;
          this.#notices.notice(what, 'bad-message');
        }
      },
      sent: (to: NodeId, message: Message, name: string) => trace?.message('send', id, to, message, name),
      dropped: (to: NodeId, message: Message, name: string) => {
        trace?.message('drop', id, to, message, name);
        const requestIds = requestsIn(message);
        if (requestIds.length > 0) this.#dispatch({ type: 'unsent', requestIds });
      },
      noticed: this.#events.noticed,
    };
  }

  #begin(recovered: Transition): void {
    const [, longestMs] = this.#settings.timing.electionTimeoutMs;
    this.#backoff = new ElectionBackoff(this.#ports.clock, longestMs, recovered.state);
    this.#state = recovered.state;
    this.#guarded(() => {
      this.#effects.take(recovered.effects);
    });
    this.#turnSoon();
  }

  /**
   * Queues a timeout ahead of the other events in this event loop turn. If a leader's message arrived in the same turn, it is handled after the
   * timeout, so it still resets the election timer.
   */
  #onTimeout(timer: TimerName): void {
    this.#inbox.unshift({ type: 'timeout', timer, nowMs: nowMs(this.#ports.clock) });
    if (timer === 'heartbeat') this.#inbox.push(...this.#backlogs());
    this.#turnSoon();
  }

  #backlogs(): Event[] {
    const { clock, transport } = this.#ports;
    return transport.backlogged().map((to) => ({ type: 'backlog', to, nowMs: nowMs(clock) }));
  }

  #dispatch(event: Event): void {
    this.#inbox.push(event);
    this.#turnSoon();
  }

  /** Schedules a single step for all events in this event loop turn. Batching takes fewer writes and messages than handling each event separately. */
  #turnSoon(): void {
    if (this.#turnIsDue || this.#state === null || this.#stopped) return;
    this.#turnIsDue = true;
    this.#ports.clock.soon(() => this.#turn());
  }

  #turn(): void {
    this.#turnIsDue = false;
    const events = this.#inbox.splice(0);
    const drainsUntilMs = this.#state?.draining?.untilMs;
    const marginMs = this.#settings.config.minElectionTimeoutMs * 0.9;
    if (drainsUntilMs !== undefined && nowMs(this.#ports.clock) > drainsUntilMs - marginMs)
      events.unshift(...this.#backlogs());
    const asked = this.#asked.take(this.#state?.role.name === 'leader', (requestId) => this.#waiting.has(requestId));
    if (asked.length > 0) events.push({ type: 'request', asked });
    const reads = this.#waiting.takeReads();
    if (reads !== null) events.push({ type: 'read', requestId: reads, nowMs: nowMs(this.#ports.clock) });
    const requestIds = this.#givenUp.splice(0);
    if (requestIds.length > 0) events.push({ type: 'give-up', requestIds });
    this.#guarded(() => {
      const before = present(this.#state, 'the node has started');
      const { state, effects } = this.#step(before, events);
      this.#state = state;
      this.#backoff?.stepped(state, events);
      // The log id must be known to the observers of the step that delivers the first message.
      if (!this.#hasLog && state.commitIndex > 0) this.#joinLog(state);
      this.#events.trace?.stepped(before, state, events, effects);
      this.#effects.take(effects);
      // If the step committed a membership change, disconnect the removed members. Their responses have already been sent.
      if (state.configurations.length < before.configurations.length) this.#keepPeers(state);
      for (const event of events) if (isStoredOfLeader(event)) this.#snapshots.release();
      if (!this.#stopped) this.#compactor.compact(state, (snapshot) => this.#stored(snapshot, 'here'));
    });
  }

  #joinLog(state: State): void {
    const first = state.logStart.index === 0 ? state.log.get(1) : null;
    const logId = first?.kind === 'beginning' ? first.logId : null;
    this.#hasLog = this.#ports.transport.joinLog(logId, leaderOf(state));
  }

  /** Calls `act`, and stops the node if it throws. */
  #guarded(act: () => void): void {
    if (this.#stopped) return;
    try {
      act();
    } catch (error) {
      this.fail(error instanceof ChaosError ? error : brokenInvariant(error));
    }
  }

  #onDurable(write: number): void {
    this.#guarded(() => this.#effects.durable(write));
    this.#dispatch({ type: 'persisted', write });
  }

  #perform(effect: Effect): void {
    if (this.#stopped) return;
    switch (effect.type) {
      case 'persist':
        if (this.#hasLog && effect.write.truncateFrom === 1) throw otherLogError();
        this.#ports.storage.append(effect.write);
        return;
      case 'send':
        // A `snapshot-taken` response asks the leader for the next snapshot chunk. Delay it while more than 4 MiB of received chunks are waiting to
        // be written, so that the leader cannot outpace this node's disk.
        if (effect.message.kind !== 'snapshot-taken') this.#ports.transport.send(effect.to, effect.message);
        else this.#snapshots.whenFewWait(() => this.#ports.transport.send(effect.to, effect.message));
        return;
      case 'answer':
        this.#asked.end(effect.requestId);
        if (!this.#asked.isEmpty) this.#turnSoon();
        this.#application.inOrder(() => this.#waiting.answer(effect.requestId, effect.answer));
        return;
      case 'deliver':
        for (const { payload } of effect.deliveries) this.#compactor.delivered(payload.length);
        this.#application.deliver(effect.deliveries);
        return;
      case 'restore':
        this.#restore(effect.snapshot);
        return;
      case 'send-snapshot':
        this.#sendSnapshot(effect);
        return;
      case 'store-snapshot':
        this.#snapshots.receive(effect, () => {
          // Prevent another incoming snapshot from replacing this one on disk. The hold is released after the next protocol step, which decides
          // whether the application must restore this snapshot.
          this.#snapshots.hold();
          this.#stored(effect.snapshot, 'leader');
        });
        return;
      case 'configure':
        this.#keepPeers(present(this.#state, 'the node has started'));
        return;
      case 'set-timer':
        this.#setTimer(effect.timer);
        return;
      case 'cancel-timer':
        this.#timers.cancel(effect.timer);
        return;
      default:
        unreachable(effect);
    }
  }

  #setTimer(name: TimerName): void {
    const state = present(this.#state, 'the node has started');
    const factor = this.#backoff?.factor(state) ?? 1;
    if (name === 'election') this.#timers.set(name, factor);
    if (state.role.name !== 'candidate') {
      if (name === 'heartbeat') this.#timers.set(name);
    } else if (factor > 1) {
      // Without backoff, the next election replaces a vote request that was dropped. With it, that would take up to 16 election timeouts.
      this.#timers.setVoteResend();
    }
  }

  #keepPeers(state: State): void {
    const { index, configuration } = present(state.configurations.at(-1), 'there is always a configuration');
    const members = [...configuration, ...leavingMembers(state)];
    this.#ports.transport.setPeers(members, configuration.length === 0 ? null : index);
  }

  #restore({ index, position }: SnapshotMeta): void {
    this.#snapshots.hold();
    this.#application.restore(position, this.#snapshots.piecesToRestore(index), () => this.#snapshots.release());
  }

  #stored(snapshot: SnapshotMeta, origin: 'here' | 'leader'): void {
    this.#dispatch({ type: 'snapshot-stored', snapshot, origin });
  }

  #sendSnapshot({ to, term, snapshot, offset, round }: Effect & { type: 'send-snapshot' }): void {
    const { config, mostChunkBytes } = this.#settings;
    const lengths = [config.chunkBytes, mostChunkBytes] as const;
    this.#snapshots.readFor(to, snapshot.index, offset, lengths, (piece) => {
      if (this.#stopped) return;
      if (piece === null) this.#dispatch({ type: 'snapshot-gone', to });
      else this.#ports.transport.send(to, { kind: 'install-snapshot', term, snapshot, offset, ...piece, round });
    });
  }

  /** Stops the node and reports the cause to the user. */
  fail(error: ChaosError): void {
    if (this.#stopped) return;
    this.#end(error);
    this.#events.failed(error);
  }
}

function requestsIn(message: Message): readonly number[] {
  if (message.kind === 'forward') return message.asked.map(({ requestId }) => requestId);
  return message.kind === 'forward-read' ? [message.requestId] : [];
}

function isStoredOfLeader(event: Event): boolean {
  return event.type === 'snapshot-stored' && event.origin === 'leader';
}

function otherLogError(): ChaosError {
  return new ChaosError('other-cluster', 'the leader wants to replace the whole log, whose first entry is committed', {
    remedy:
      'The other members belong to another cluster with the same names, or have lost their directories. Keep this directory, and compare its messages with theirs.',
  });
}

/** Adapts a single-event step function to accept a batch of events. */
function oneByOne(step: Step): typeof stepTogether {
  return (state, events) =>
    events.reduce<Transition>(
      (before, event) => {
        const { state: next, effects } = step(before.state, event);
        return { state: next, effects: [...before.effects, ...effects] };
      },
      { state, effects: [] },
    );
}
