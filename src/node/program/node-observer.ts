import type { AnyStateMachine } from '../../raft/config.ts';
import type { DriverTrace } from '../../raft/driver/driver-ports.ts';
import type { RaftError } from '../../raft/errors.ts';
import type { RaftPorts } from '../../raft/member.ts';
import type { NoticeCode } from '../../raft/notices.ts';

/** Observes everything that a node, its callers and its application do. */
export interface NodeObserver extends ProtocolObserver {
  /** A call to the client API starts, such as `POST /write`. Returns the function that is told how it ends. */
  called(route: string): (error: RaftError | null) => void;
}

/** The part of a `NodeObserver` that needs no knowledge of the active faults. */
export interface ProtocolObserver extends DriverTrace {
  noticed(code: NoticeCode): void;
  readonly asked: NonNullable<RaftPorts['asked']>;
  /** The state machine is about to apply a message. */
  applying(): void;
  /** The state machine failed to apply a message, so the node must stop. */
  failed(): void;
  /** The application has saved all messages up to this position, either in a complete snapshot or in its own database. */
  kept(position: number): void;
}

/** Wraps `machine` so that every call from the Raft library is reported to `watch`. */
export function watched<Result>(machine: AnyStateMachine<Result>, watch: NodeObserver): AnyStateMachine<Result> {
  let last = 0;
  const apply: AnyStateMachine<Result>['apply'] = (message) => {
    watch.applying();
    try {
      const result = machine.apply(message);
      last = message.position;
      return result;
    } catch (error) {
      watch.failed();
      throw error;
    }
  };
  if ('restore' in machine) {
    return {
      apply,
      snapshot: () => {
        const bytes = machine.snapshot();
        watch.kept(last);
        return bytes;
      },
      restore: (snapshot, position) => {
        machine.restore(snapshot, position);
        last = position;
      },
    };
  }
  const stored = machine.storedPosition?.() ?? 0;
  last = typeof stored === 'number' ? stored : stored.position;
  return {
    apply,
    snapshot: () => toldWhenRead(machine.snapshot(), last, watch),
    restoreFrom: async (pieces, position) => {
      await machine.restoreFrom(pieces, position);
      last = position;
    },
    storedPosition: () => stored,
  };
}

async function* toldWhenRead(pieces: AsyncIterable<Uint8Array>, position: number, watch: NodeObserver) {
  yield* pieces;
  watch.kept(position);
}
