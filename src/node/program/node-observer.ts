// The hooks through which a simulation's monitors (src/node/monitors) watch a built-in node, and
// the wrappers that call them. A node in a container has no observer.

import type { Network } from '../../base/ports/network.ts';
import type { MembershipListener } from '../../probe/context.ts';
import type { AnyStateMachine, LeaderChange } from '../../raft/config.ts';
import type { DeliveredMessage } from '../../raft/deliveries.ts';
import type { DriverTrace } from '../../raft/driver/driver-ports.ts';
import type { Leadership } from '../../raft/driver/leadership.ts';
import type { RaftError } from '../../raft/errors.ts';
import type { AppliedMessage } from '../../raft/local-application.ts';
import type { RaftPorts } from '../../raft/member.ts';
import type { NoticeCode } from '../../raft/notices.ts';
import type { Raft } from '../../raft/raft.ts';
import type { NodeSettings } from './settings.ts';

/** Observes a node's protocol steps, its client API requests and its state machine. */
export interface NodeObserver extends CallObserver {
  onStarted(raft: Pick<Raft, 'status' | 'metrics'>): void;
  /** Called before a graceful stop. Returns a callback for when that has succeeded. */
  onStop(): () => void;
  /** The state machine has applied the message at this position. */
  onApplied(position: number): void;
  /** The library has asked the state machine for a snapshot. */
  onSnapshot(): void;
  /** Called with true when a call of `backup` begins, and with false when it ends. */
  onBackingUp(hasBegun: boolean): void;
}

/** Adds the callbacks that the checks of availability need, to see which requests are served. */
export interface CallObserver extends ProtocolObserver {
  /** Called before the node starts, with the settings of this start. */
  onConfigured(settings: NodeSettings): void;
  /**
   * Called when a client API request starts, such as `POST /write`. Returns a callback for its
   * outcome.
   */
  onCall(route: string): (error: RaftError | null) => void;
}

/**
 * The callbacks for the checks that must pass whichever faults are active. `DriverTrace`
 * contributes those for protocol steps and messages.
 */
export interface ProtocolObserver extends DriverTrace {
  readonly application: ApplicationObserver;
  readonly leadership: LeadershipObserver;
  /** The library has issued a notice, a message for the operator. */
  onNotice(code: NoticeCode): void;
  readonly onMembershipCall: MembershipListener;
  /** The node writes these bytes, which are encoded messages or parts of them, to a peer. */
  onWrite(parts: readonly Uint8Array[]): void;
  /** Called when a broadcast or a read begins. Returns a callback for its outcome. */
  readonly onRequest: NonNullable<RaftPorts['onRequest']>;
  /** The state machine is about to apply a message. */
  beforeApply(): void;
  /** The state machine failed to apply a message, so the node must stop. */
  onApplyError(): void;
  /**
   * The application has saved all messages up to this position, either in a complete snapshot or in
   * its own database.
   */
  onPersisted(position: number): void;
}

/** Wraps `network` so that `observer` sees the writes to outbound connections. */
export function observeNetwork(network: Network, observer: NodeObserver): Network {
  return {
    listen: (address, accept, done) => network.listen(address, accept, done),
    connect: (address, events) => {
      const connection = network.connect(address, events);
      const write = connection.write.bind(connection);
      connection.write = (...parts) => {
        observer.onWrite(parts);
        write(...parts);
      };
      return connection;
    },
  };
}

/** Observes what the application gets from the Raft library. */
export interface ApplicationObserver {
  onApplied(message: DeliveredMessage, result: unknown): void;
  /**
   * Called with true when the state machine begins to restore a snapshot from a stream of chunks,
   * and with false when it has finished.
   */
  onRestoring(hasBegun: boolean): void;
  /** Called with true when the library begins to read a snapshot, and with false when it stops. */
  onStreaming(hasBegun: boolean): void;
  /**
   * Called when a client session sends a new message. Returns a callback that receives the
   * message's position if the first attempt succeeds.
   */
  onSessionMessage(session: number): (position: number) => void;
  /** Called when the query function of a linearizable read runs. */
  onQuery(): void;
  /** A call of `Raft.apply`, which broadcasts a message and returns its result, has resolved. */
  onResult(applied: AppliedMessage<unknown>): void;
  /** A call of `Raft.apply` has rejected with `result-unknown`. */
  onResultUnknown(position: number): void;
  /**
   * Called when a message has been acknowledged that a leader's job sent in `term`. Such a job is a
   * function passed to `Raft.whileLeading`, which runs it whenever this node is the leader.
   */
  onLeaderMessage(term: number, position: number): void;
  /**
   * Called when a backup begins. Returns a callback to call after that backup has been restored,
   * with the position of its last message.
   */
  onBackup(): (position: number) => void;
  /** The application has read the ID that distinguishes this cluster's log from other clusters'. */
  onLogId(logId: number | null): void;
}

/** Observes what the Raft library tells the application about leaders. */
export interface LeadershipObserver {
  /** Called with true when the application calls `whileLeading`, and with false when that ends. */
  onInterest(isInterested: boolean): void;
  onLeaderChange(change: LeaderChange): void;
  /** Called when `whileLeading` starts its job. `position` is that of the last applied message. */
  onJobStart(job: Pick<Leadership, 'term' | 'signal'>, position: number): void;
  onJobEnd(): void;
}

/** Wraps `machine` so that every call from the Raft library is reported to `observer`. */
export function observeStateMachine<Result>(
  machine: AnyStateMachine<Result>,
  observer: NodeObserver,
): AnyStateMachine<Result> {
  let lastPosition = 0;

  const apply: AnyStateMachine<Result>['apply'] = (message) => {
    observer.beforeApply();
    try {
      const result = machine.apply(message);
      observer.application.onApplied(message, result);
      lastPosition = message.position;
      observer.onApplied(lastPosition);
      return result;
    } catch (error) {
      observer.onApplyError();
      throw error;
    }
  };

  if ('restore' in machine) {
    return {
      apply,
      snapshot: () => {
        observer.onSnapshot();
        const bytes = machine.snapshot();
        observer.onPersisted(lastPosition);
        return bytes;
      },
      restore: (snapshot, position) => {
        machine.restore(snapshot, position);
        lastPosition = position;
      },
    };
  }

  // A streamed snapshot is complete only once the library has read all of its chunks.
  const stored = machine.storedPosition?.() ?? 0;
  lastPosition = typeof stored === 'number' ? stored : stored.position;
  return {
    ...machine,
    apply,
    snapshot: () => {
      observer.onSnapshot();
      return notifyWhenConsumed(machine.snapshot(), lastPosition, observer);
    },
    restoreFrom: async (chunks, position) => {
      observer.application.onRestoring(true);
      await machine.restoreFrom(chunks, position);
      observer.application.onRestoring(false);
      lastPosition = position;
    },
    storedPosition: () => stored,
  };
}

async function* notifyWhenConsumed(chunks: AsyncIterable<Uint8Array>, position: number, observer: NodeObserver) {
  observer.application.onStreaming(true);
  try {
    yield* chunks;
  } finally {
    observer.application.onStreaming(false);
  }
  observer.onPersisted(position);
}
