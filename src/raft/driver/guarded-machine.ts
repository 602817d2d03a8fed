import { assert } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { AnyStateMachine, StoredPosition } from '../config.ts';
import type { DeliveredMessage } from '../deliveries.ts';

/** Calls the user's state machine and annotates its errors with the operation that failed. */
export class GuardedMachine<Result> {
  readonly #machine: AnyStateMachine<Result>;
  /** Restores a snapshot from a stream of chunks. Null if the state machine only implements `restore`, which accepts the whole snapshot at once. */
  readonly restoreFrom: ((pieces: AsyncIterable<Uint8Array>, position: number) => Promise<void>) | null;

  constructor(machine: AnyStateMachine<Result>) {
    this.#machine = machine;
    this.restoreFrom =
      'restoreFrom' in machine
        ? (pieces, position) => finished(restoring(position), () => machine.restoreFrom(pieces, position))
        : null;
  }

  /** Returns the position of the last message that the state machine has persisted in its own storage, or position 0 if there is none. */
  storedPosition(): StoredPosition {
    const machine = this.#machine;
    if (!('restoreFrom' in machine) || machine.storedPosition === undefined) return { position: 0, logId: null };
    const what = () => 'tell its stored position';
    const told: unknown = called(what, () => machine.storedPosition?.());
    const { position, logId = null } = (isRecord(told) ? told : { position: told }) as Partial<StoredPosition>;
    if (isWhole(position) && (logId === null || isWhole(logId))) return { position, logId };
    throw machineFailed(what(), new Error('it must return a position or 0, or an object with `position` and `logId`'));
  }

  apply(message: DeliveredMessage): Result {
    const what = () => `apply the message at position ${message.position}`;
    const result = called(what, () => this.#machine.apply(message));
    mustBeDone(what, result);
    return result;
  }

  snapshot(position: number): Uint8Array | AsyncIterable<Uint8Array> {
    const what = () => `take a snapshot after the message at position ${position}`;
    const bytes: unknown = called(what, () => this.#machine.snapshot());
    if (bytes instanceof Uint8Array) return bytes;
    if (isAsyncIterable(bytes)) return checkedPieces(what, bytes);
    throw machineFailed(what(), new Error('it must return a Uint8Array or an async iterable of them'));
  }

  restore(snapshot: Uint8Array, position: number): void {
    const machine = this.#machine;
    assert('restore' in machine, 'the machine restores its state as a whole');
    const what = restoring(position);
    mustBeDone(
      what,
      called(what, (): unknown => machine.restore(snapshot, position)),
    );
  }
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function restoring(position: number): () => string {
  return () => `restore the snapshot that was taken after the message at position ${position}`;
}

function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value;
}

async function* checkedPieces(what: () => string, pieces: AsyncIterable<unknown>): AsyncGenerator<Uint8Array> {
  const iterator = pieces[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await finished(what, async () => await iterator.next());
      if (next.done === true) return;
      if (!(next.value instanceof Uint8Array)) {
        throw machineFailed(what(), new Error('each piece must be a Uint8Array'));
      }
      yield next.value;
    }
  } finally {
    await iterator.return?.();
  }
}

async function finished<T>(what: () => string, call: () => Promise<T>): Promise<T> {
  try {
    return await call();
  } catch (error) {
    throw machineFailed(what(), error);
  }
}

/**
 * Throws if a state machine method returned a promise. The types do not rule this out, and the node would otherwise treat the operation as complete
 * too early.
 */
function mustBeDone(what: () => string, returned: unknown): void {
  if (!(returned instanceof Promise)) return;
  returned.catch(() => {});
  throw machineFailed(what(), new Error('it must not return a promise'));
}

function called<T>(what: () => string, call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw machineFailed(what(), error);
  }
}

function machineFailed(what: string, thrown: unknown): ChaosError {
  const text = thrown instanceof Error ? thrown.message : String(thrown);
  return new ChaosError('state-machine-failed', `the state machine failed to ${what}: ${text}`, {
    remedy:
      'All nodes apply the same messages, so the others may fail as well. Correct the state machine on all of them; to skip a bad message, let `apply` return at its position. Then start them again.',
    cause: thrown,
  });
}
