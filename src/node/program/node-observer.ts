// The hooks through which a simulation's monitors (src/node/monitors) watch a built-in node, and
// the wrappers that call them. A node in a container has no observer.

import type { Network } from '../../base/ports/network.ts';
import { type Awaitable, andThen, isPromiseLike } from '../../raft/awaitable.ts';
import type { LeaderChange } from '../../raft/config.ts';
import type { DeliveredMessage } from '../../raft/deliveries.ts';
import type { SnapshotData } from '../../raft/driver/application-queue.ts';
import type { DriverTrace } from '../../raft/driver/driver-ports.ts';
import type { Leadership } from '../../raft/driver/leadership.ts';
import type { RaftError } from '../../raft/errors.ts';
import type { AppliedMessage } from '../../raft/local-application.ts';
import type { RaftPorts } from '../../raft/member.ts';
import type { NoticeCode } from '../../raft/notices.ts';
import type { Raft } from '../../raft/raft.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import type { MembershipListener } from '../probe/context.ts';
import type { NodeSettings } from './settings.ts';

/** Observes a node's protocol steps, its client API requests and its state machine. */
export interface NodeObserver extends CallObserver {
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
  /** Called once the node has read its files, and accepts connections from its peers. */
  onStarted(raft: Pick<Raft, 'status' | 'metrics'>): void;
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
  /** The library has got a complete snapshot of the messages up to this position. */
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

/** A call that uses the state. A `snapshot` becomes a `stream` with its first chunk. */
export type Access = 'apply' | 'read' | 'snapshot' | 'stream' | 'restore';

/** Observes what the application gets from the Raft library. */
export interface ApplicationObserver {
  onApplied(message: DeliveredMessage, result: unknown): void;
  /** Called when the library calls the application. Returns a callback for when that has ended. */
  onAccess(access: Access): () => void;
  /** The state machine begins to restore a snapshot. Returns a callback for when that has ended. */
  onRestore(position: number): () => void;
  /** The application's store says that `state`, a snapshot, is the state after `position`. */
  onStored(position: number, state: Uint8Array): void;
  /** `Raft.stop` has resolved. */
  onStopped(): void;
  /**
   * Called when a client session sends a new message. Returns a callback that receives the
   * message's position if the first attempt succeeds.
   */
  onSessionMessage(session: number): (position: number) => void;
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
  /** Called instead of `onJobEnd` if the job throws before its signal is aborted. */
  onJobFailure(maxElectionTimeoutMs: number): void;
  /** `Raft.stop` has resolved. */
  onStopped(): void;
}

/** Calls `call`, and then `onEnd` once its result has settled. */
export function whenSettled<Value>(
  onEnd: (hasFailed: boolean) => void,
  call: () => Awaitable<Value>,
): Awaitable<Value> {
  const succeed = (value: Value): Value => {
    onEnd(false);
    return value;
  };
  const fail = (error: unknown): never => {
    onEnd(true);
    throw error;
  };
  try {
    const result = call();
    return isPromiseLike(result) ? result.then(succeed, fail) : succeed(result);
  } catch (error) {
    return fail(error);
  }
}

/** Wraps `machine` so that every call from the Raft library is reported to `observer`. */
export function observeStateMachine<Result>(
  machine: StateMachine<Result>,
  state: { readonly position: number; snapshot(): Uint8Array },
  observer: NodeObserver,
): StateMachine<Result> {
  const { application } = observer;
  const applying = <Value>(call: () => Awaitable<Value>): Awaitable<Value> => {
    observer.beforeApply();
    const onEnd = application.onAccess('apply');
    return whenSettled((hasFailed) => {
      onEnd();
      if (hasFailed) {
        observer.onApplyError();
      }
    }, call);
  };
  const applied = (message: DeliveredMessage, result: Result): Result => {
    application.onApplied(message, result);
    observer.onApplied(message.position);
    return result;
  };

  const { apply, applyBatch, storedPosition, setStoredPosition } = machine;
  return {
    ...machine,
    ...(apply && {
      apply: (message, context) =>
        applying(() => andThen(apply(message, context), (result) => applied(message, result))),
    }),
    ...(applyBatch && {
      applyBatch: (messages, context) =>
        applying(async () => (await applyBatch(messages, context)).map((result, at) => applied(messages[at]!, result))),
    }),
    snapshot: (context) => {
      const { position } = state;
      observer.onSnapshot();
      const taking = whenSettled(application.onAccess('snapshot'), () => machine.snapshot(context));
      return andThen(taking, (data): SnapshotData => {
        if (!(data instanceof Uint8Array)) {
          return observeChunks(data, position, observer);
        }
        observer.onPersisted(position);
        return data;
      });
    },
    restore: (chunks, position, context) => {
      const callbacks = [application.onAccess('restore'), application.onRestore(position)];
      const onEnd = () => callbacks.forEach((callback) => void callback());
      return whenSettled(onEnd, () => machine.restore(chunks, position, context));
    },
    ...(storedPosition && {
      storedPosition: (context) =>
        andThen(storedPosition(context), (stored) => {
          const position = typeof stored === 'number' ? stored : (stored?.position ?? null);
          if (position !== null) {
            application.onStored(position, state.snapshot());
          }
          return stored;
        }),
    }),
    ...(setStoredPosition && {
      setStoredPosition: (...args) => whenSettled(application.onAccess('restore'), () => setStoredPosition(...args)),
    }),
  };
}

/** A streamed snapshot is complete only once the library has read all of its chunks. */
async function* observeChunks(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  position: number,
  observer: NodeObserver,
): AsyncGenerator<Uint8Array> {
  let onEnd = observer.application.onAccess('snapshot');
  try {
    for await (const chunk of chunks) {
      onEnd();
      onEnd = observer.application.onAccess('stream');
      yield chunk;
    }
  } finally {
    onEnd();
  }
  observer.onPersisted(position);
}
