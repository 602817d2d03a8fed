// The commands that the built-in node replicates through the Raft log, and their encoding.

import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Scalar } from '../../base/value-checks.ts';

/** A replicated command: either a message from the `broadcast` workload or a state change. */
export type ReplicatedCommand =
  { readonly kind: 'message'; readonly text: string } | { readonly kind: 'change'; readonly change: Change };

/**
 * Generating a unique ID is encoded as zero bytes, so that runs also test how the Raft library
 * handles empty payloads.
 */
const emptyChange = { f: 'call', procedure: 'unique-ids.generate', key: '', argument: null } as const;
const emptyChangeJson = JSON.stringify(emptyChange);

/**
 * A change to a node's replicated state: either to its key-value map or to the lists that
 * transactions use.
 */
export type Change =
  | { readonly f: 'write'; readonly key: string; readonly value: Scalar | readonly Scalar[] }
  | { readonly f: 'cas'; readonly key: string; readonly from: Scalar; readonly to: Scalar }
  | { readonly f: 'txn'; readonly operations: readonly MicroOperation[] }
  | (ProcedureCall & { readonly f: 'call' });

/**
 * An operation within a transaction. `append` adds to a key's list, `w` writes a key's register,
 * and `r` reads either one. Registers are also rows, which `insert` writes, `delete` removes, and
 * `rp` reads by ranges. In a request, the results are null.
 */
export type MicroOperation =
  | readonly ['append' | 'w' | 'insert', key: string, value: Scalar]
  | readonly ['r', key: string, value: Scalar | readonly Scalar[]]
  | readonly ['delete', key: string, hadRow: boolean | null]
  | readonly ['rp', ranges: Ranges, rows: readonly (readonly [key: string, value: number])[] | null];

/** Each includes its first bound, and excludes its second. */
export interface Ranges {
  readonly key: readonly [string, string];
  readonly value: readonly [number, number];
}

/** A call of a stored procedure (procedures.ts), such as `set.add`, on one key of the map. */
export interface ProcedureCall {
  readonly procedure: string;
  readonly key: string;
  readonly argument: unknown;
}

/**
 * The result of applying a command. In a `mismatch`, `actual` is the value that the compare-and-set
 * saw instead of `from`.
 */
export type ChangeResult =
  | { readonly kind: 'done' }
  | { readonly kind: 'delivered'; readonly position: number }
  | { readonly kind: 'mismatch'; readonly actual: Scalar | readonly Scalar[] }
  | { readonly kind: 'transaction'; readonly operations: readonly MicroOperation[] }
  | { readonly kind: 'called'; readonly result: ProcedureResult };

export type ProcedureResult =
  | { readonly kind: 'value'; readonly value: unknown }
  /** The change was refused and definitely had no effect. */
  | { readonly kind: 'refusal'; readonly code: string; readonly message: string };

export function isScalar(value: unknown): value is Scalar {
  return value === null || ['string', 'number', 'boolean'].includes(typeof value);
}

const messageTag = 0;
const changeTag = 1;
const writer = new ByteWriter(16 * 1024);

/**
 * Encodes a command as a log entry's payload. The decoder ignores any bytes appended after the
 * command.
 */
export function encodeCommand(command: ReplicatedCommand): Uint8Array {
  const text = command.kind === 'message' ? command.text : JSON.stringify(command.change);
  if (command.kind === 'change' && text === emptyChangeJson) {
    return new Uint8Array();
  }
  return writer
    .clear()
    .u8(command.kind === 'message' ? messageTag : changeTag)
    .string(text)
    .finish();
}

export function decodeCommand(payload: Uint8Array): ReplicatedCommand {
  if (payload.length === 0) {
    return { kind: 'change', change: emptyChange };
  }
  const reader = new ByteReader(payload);
  const tag = reader.u8();
  const text = reader.string();
  switch (tag) {
    case messageTag:
      return { kind: 'message', text };
    case changeTag:
      return { kind: 'change', change: JSON.parse(text) as Change };
    default:
      throw new ChaosError('malformed', `unknown command tag ${tag}`);
  }
}

/**
 * Returns a description of a command, truncated to `maxLength`. Examples: `"hello"`, `write "x" 1`,
 * `set.add "s" 5`. Strings and numbers are formatted as JSON.
 */
export function formatCommand(payload: Uint8Array, maxLength: number): string {
  const command = decodeCommand(payload);
  const description = command.kind === 'message' ? JSON.stringify(command.text) : formatChange(command.change);
  return description.length <= maxLength ? description : `${description.slice(0, maxLength)}…`;
}

function formatChange(change: Change): string {
  const toJson = (values: readonly unknown[]): string => values.map((value) => JSON.stringify(value) ?? '').join(' ');
  switch (change.f) {
    case 'write':
      return `write ${toJson([change.key, change.value])}`;
    case 'cas':
      return `cas ${toJson([change.key, change.from, change.to])}`;
    case 'txn':
      return `txn ${change.operations.map(([f, ...rest]) => `${f} ${toJson(rest)}`).join(', ')}`;
    case 'call':
      return `${change.procedure} ${toJson([change.key, change.argument])}`;
  }
}
