import { assert } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { AnyStateMachine, StoredPosition } from '../config.ts';
import { isIntegerAtLeast } from '../config-validation.ts';
import type { DeliveredMessage } from '../deliveries.ts';

/** Calls the user's state machine and annotates its errors with the operation that failed. */
export class GuardedStateMachine<Result> {
  readonly #machine: AnyStateMachine<Result>;
  /**
   * Restores a snapshot from a stream of chunks. Null if the state machine only implements
   * `restore`, which accepts the whole snapshot at once.
   */
  readonly restoreFrom: ((chunks: AsyncIterable<Uint8Array>, position: number) => Promise<void>) | null;

  constructor(machine: AnyStateMachine<Result>) {
    this.#machine = machine;
    this.restoreFrom =
      'restoreFrom' in machine
        ? (chunks, position) => guardAsync(restoreAction(position), () => machine.restoreFrom(chunks, position))
        : null;
  }

  /**
   * Returns the position of the last message that the state machine has persisted in its own
   * storage, or position 0 if there is none.
   */
  storedPosition(): StoredPosition {
    const machine = this.#machine;
    if (!('restoreFrom' in machine) || machine.storedPosition === undefined) {
      return { position: 0, logId: null };
    }

    const action = () => 'report its stored position';
    const stored: unknown = guardSync(action, () => machine.storedPosition?.());
    const fields = isRecord(stored) ? stored : { position: stored };
    const { position, logId = null } = fields as Partial<StoredPosition>;
    if (isIntegerAtLeast(position, 0) && (logId === null || isIntegerAtLeast(logId, 0))) {
      return { position, logId };
    }
    throw stateMachineError(
      action(),
      new Error('it must return a position or 0, or an object with `position` and `logId`'),
    );
  }

  /**
   * Returns what `apply` once returned for a message that the state machine has persisted, or
   * undefined if the state machine does not know.
   */
  storedResult(position: number): Result | undefined {
    const machine = this.#machine;
    const action = () => `report the stored result at position ${position}`;
    const result = 'restoreFrom' in machine ? guardSync(action, () => machine.storedResult?.(position)) : undefined;
    rejectPromiseResult(action, result);
    return result;
  }

  apply({ position, payload }: DeliveredMessage): Result {
    // Copy the payload, so that the user may keep or modify it. The original may be a view into a
    // socket's or a file's buffer, and may still have to be sent or written.
    const message = { position, payload: new Uint8Array(payload) };
    const action = () => `apply the message at position ${position}`;
    const result = guardSync(action, () => this.#machine.apply(message));
    rejectPromiseResult(action, result);
    return result;
  }

  snapshot(position: number): Uint8Array | AsyncIterable<Uint8Array> {
    const action = () => `take a snapshot after the message at position ${position}`;
    const bytes: unknown = guardSync(action, () => this.#machine.snapshot());
    if (bytes instanceof Uint8Array) {
      return bytes;
    }
    if (isAsyncIterable(bytes)) {
      return validateChunks(action, bytes);
    }
    throw stateMachineError(action(), new Error('it must return a Uint8Array or an async iterable of them'));
  }

  restore(snapshot: Uint8Array, position: number): void {
    const machine = this.#machine;
    assert('restore' in machine, 'the state machine must implement `restore`');
    const action = restoreAction(position);
    const result = guardSync(action, (): unknown => machine.restore(snapshot, position));
    rejectPromiseResult(action, result);
  }
}

function restoreAction(position: number): () => string {
  return () => `restore the snapshot that was taken after the message at position ${position}`;
}

function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value;
}

/** Passes on the chunks of the user's snapshot, and checks that each is a Uint8Array. */
async function* validateChunks(action: () => string, chunks: AsyncIterable<unknown>): AsyncGenerator<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await guardAsync(action, async () => await iterator.next());
      if (next.done === true) {
        return;
      }
      if (!(next.value instanceof Uint8Array)) {
        throw stateMachineError(action(), new Error('each chunk must be a Uint8Array'));
      }
      yield next.value;
    }
  } finally {
    await iterator.return?.();
  }
}

async function guardAsync<T>(action: () => string, call: () => Promise<T>): Promise<T> {
  try {
    return await call();
  } catch (error) {
    throw stateMachineError(action(), error);
  }
}

/**
 * Throws if a state machine method returned a promise. The types do not rule this out, and the node
 * would otherwise treat the operation as complete too early.
 */
function rejectPromiseResult(action: () => string, result: unknown): void {
  if (!(result instanceof Promise)) {
    return;
  }
  result.catch(() => {});
  throw stateMachineError(action(), new Error('it must not return a promise'));
}

/** Calls user code. `action` describes the call, and is evaluated only if the call throws. */
function guardSync<T>(action: () => string, call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw stateMachineError(action(), error);
  }
}

function stateMachineError(action: string, thrown: unknown): ChaosError {
  const reason = thrown instanceof Error ? thrown.message : String(thrown);
  return new ChaosError('state-machine-failed', `the state machine failed to ${action}: ${reason}`, {
    remedy:
      'All nodes apply the same messages, so the others may fail as well. Fix the state machine on all nodes; to skip a bad message, let `apply` return at its position. Then restart them.',
    cause: thrown,
  });
}
