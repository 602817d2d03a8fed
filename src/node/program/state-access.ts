// The interface through which the HTTP API reads and changes the replicated state, and two of its
// implementations. Each application in applications.ts chooses an implementation.
//
// `broadcast` resolves to a message's position among the delivered messages, and `apply` also to
// the state machine's result. The `observer` is told what the Raft library returns, so that the
// harness can check it.

import { type Clock, nowMs } from '../../base/ports/clock.ts';
import type { Awaitable } from '../../raft/awaitable.ts';
import { RaftError } from '../../raft/errors.ts';
import type { AppliedMessage } from '../../raft/local-application.ts';
import type { SessionStamp } from '../../raft/protocol/messages.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Session, SessionMessage } from '../../raft/requests/session.ts';
import type { ChangeResult } from './commands.ts';
import { type ApplicationObserver, whenSettled } from './node-observer.ts';

/** Each method works like the `Raft` method of the same name, with the node's request timeout. */
export interface StateAccess {
  broadcast(payload: Uint8Array, stamp?: SessionStamp): Promise<number>;
  apply(payload: Uint8Array): Promise<AppliedMessage<ChangeResult>>;
  read<Value>(query: () => Awaitable<Value>): Promise<Value>;
}

/** Passes each call directly to `raft`, which must have a state machine. */
export function directAccess(raft: Raft<ChangeResult>, observer: ApplicationObserver | undefined): StateAccess {
  return {
    // A `stamp` means that the client has its own session, and may retry on another node. Use
    // `apply` for such a message, to test that every node can return its result.
    broadcast: async (payload, stamp) =>
      stamp === undefined
        ? raft.broadcast(payload)
        : (await observeResult(raft.apply(payload, { stamp }), observer)).position,
    apply: (payload) => raft.apply(payload),
    read: (query) => raft.read(() => (observer ? whenSettled(observer.onAccess('read'), query) : query())),
  };
}

async function observeResult(call: Promise<AppliedMessage<ChangeResult>>, observer: ApplicationObserver | undefined) {
  try {
    const applied = await call;
    observer?.onResult(applied);
    return applied;
  } catch (error) {
    if (error instanceof RaftError && error.code === 'result-unknown') {
      observer?.onResultUnknown(error.position!);
    }
    throw error;
  }
}

/** Sends messages in a session that this node opens, unless the client has its own session. */
export function sessionAccess(
  raft: Raft<ChangeResult>,
  observer: ApplicationObserver | undefined,
  clock: Clock,
  timeoutMs: number,
): StateAccess {
  const direct = directAccess(raft, observer);
  const withSession = sessionKeeper(raft);

  /** Sends a message with half of the timeout, and retries it once with the remaining time. */
  const send = <Value extends number | AppliedMessage<ChangeResult>>(
    payload: Uint8Array,
    call: (message: SessionMessage<ChangeResult>, timeoutMs: number) => Promise<Value>,
  ) =>
    withSession(async (session) => {
      const deadlineMs = nowMs(clock) + timeoutMs;
      const message = session.message(payload);
      const onAcknowledged = observer?.onSessionMessage(session.id);
      try {
        const sent = await call(message, timeoutMs / 2);
        onAcknowledged?.(typeof sent === 'number' ? sent : sent.position);
        return sent;
      } catch (error) {
        const remainingMs = deadlineMs - nowMs(clock);
        if (remainingMs <= 0 || finalCodes.includes((error as RaftError).code)) {
          throw error;
        }
        return await call(message, remainingMs);
      } finally {
        message.abandon();
      }
    });

  return {
    read: direct.read,
    broadcast: (payload, stamp) =>
      stamp === undefined
        ? send(payload, (message, limitMs) => message.broadcast({ timeoutMs: limitMs }))
        : direct.broadcast(payload, stamp),
    apply: (payload) =>
      send(payload, (message, limitMs) => observeResult(message.apply({ timeoutMs: limitMs }), observer)),
  };
}

/** The errors that a retry of the same message cannot fix. */
const finalCodes = ['session-expired', 'already-acknowledged', 'overtaken', 'result-unknown'];

/**
 * Returns a function that calls `send` with the node's session. The session is opened on first use,
 * and again after it has expired.
 */
function sessionKeeper(raft: Raft<ChangeResult>) {
  let current: Promise<Session<ChangeResult>> | null = null;

  return async <Value>(send: (session: Session<ChangeResult>) => Promise<Value>): Promise<Value> => {
    current ??= raft.openSession();
    const opening = current;
    const discardSession = (): void => {
      if (current === opening) {
        current = null;
      }
    };

    // Without a session the message is not sent, so mark the error as definite (`true`): the
    // request has certainly had no effect.
    const session = await opening.catch((error: RaftError) => {
      discardSession();
      throw new RaftError(error.code, error.message, true);
    });
    try {
      return await send(session);
    } catch (error) {
      if ((error as RaftError).code === 'session-expired') {
        discardSession();
      }
      throw error;
    }
  };
}
