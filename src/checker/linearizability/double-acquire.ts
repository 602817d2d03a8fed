import { nodeOf, type Pair } from '../../history/operation.ts';
import type { ObjectCalls } from './calls.ts';
import type { CallRef } from './model.ts';
import { mutex } from './models/mutex.ts';
import { stringify } from './values.ts';
import type { Witness } from './witness.ts';

/**
 * Returns the first pair of acquires that show two owners holding a lock at the same time. The
 * owner is the operation's value, or its process if it has no value. Returns undefined if there is
 * no such pair, or if one owner releases a lock that another acquired.
 */
export function findDoubleAcquire({ problem, pairs }: ObjectCalls): readonly CallRef[] | undefined {
  if (problem.model.name !== mutex.name) {
    return undefined;
  }
  const holds: { readonly item: CallRef; releasedAt: number }[] = [];
  const open = new Map<unknown, (typeof holds)[number]>();
  for (const [id, call] of problem.calls.entries()) {
    const { value, process } = pairs[id]!.invocation;
    const owner = value ?? process;
    const hold = open.get(owner);
    if (call.action === 'acquire') {
      if (hold?.item.call.required) {
        return undefined;
      }
      const next = { item: { id, call }, releasedAt: Number.POSITIVE_INFINITY };
      open.set(owner, next);
      if (call.required) {
        holds.push(next);
      }
    } else if (call.action === 'release') {
      if (hold === undefined) {
        return undefined;
      }
      hold.releasedAt = call.invoked;
      open.delete(owner);
    }
  }
  holds.sort((a, b) => a.item.call.completed - b.item.call.completed);
  const second = holds.findIndex(({ item }, index) => item.call.completed < (holds[index - 1]?.releasedAt ?? 0));
  return second < 0 ? undefined : holds.slice(second - 1, second + 1).map(({ item }) => item);
}

/**
 * Describes two simultaneous owners of a lock: `n3 granted k10 to owner-137 at 68.6 s, while
 * owner-135 had held it since 62.5 s.` Returns null unless the contradiction consists of two
 * acquires.
 */
export function describeDoubleAcquire(
  { key, pairs }: ObjectCalls,
  { problem: { model, calls }, ids, unplaced }: Witness,
): string | null {
  const areBothAcquires = calls.length === 2 && calls.every(({ action, required }) => action === 'acquire' && required);
  const [first, second] = [1 - unplaced, unplaced].map((index) => pairs[ids[index] ?? -1]);
  if (model.name !== mutex.name || !areBothAcquires || first === undefined || second === undefined) {
    return null;
  }
  const holder = formatOwner(first);
  const next = formatOwner(second);
  if (holder === next) {
    return null;
  }
  const node = nodeOf(second);
  const grant =
    node === undefined ? `${key ?? 'The lock'} went to ${next}` : `${node} granted ${key ?? 'the lock'} to ${next}`;
  const heldSince = first.completion?.time;
  const acquiredAt = second.completion?.time;
  if (heldSince === undefined || acquiredAt === undefined) {
    return `${grant}, while ${holder} held it.`;
  }
  // The times get enough digits to tell them apart.
  const digits = [1, 3, 6].find((count) => acquiredAt - heldSince >= Number(`1e${9 - count}`)) ?? 9;
  const seconds = (ns: number): string => `${(ns / 1e9).toFixed(digits)} s`;
  return `${grant} at ${seconds(acquiredAt)}, while ${holder} had held it since ${seconds(heldSince)}.`;
}

function formatOwner({ invocation: { value, process } }: Pair): string {
  if (value === undefined || value === null) {
    return `process ${process}`;
  }
  return typeof value === 'string' ? value : stringify(value);
}
