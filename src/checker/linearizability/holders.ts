import type { Pair } from '../../history/operation.ts';
import type { ObjectCalls } from './calls.ts';
import type { Item } from './model.ts';
import { mutex } from './models/mutex.ts';
import { textOf } from './values.ts';
import type { Witness } from './witness.ts';

/**
 * Returns the first pair of acquires that show two owners holding a lock at the same time. The owner is the operation's value, or its process if it
 * has no value. Returns undefined if there is no such pair, or if one owner releases a lock that another acquired.
 */
export function twoHolders({ problem, pairs }: ObjectCalls): readonly Item[] | undefined {
  if (problem.model.name !== mutex.name) return undefined;
  const holds: { readonly item: Item; releasedAt: number }[] = [];
  const open = new Map<unknown, (typeof holds)[number]>();
  for (const [number, call] of problem.calls.entries()) {
    const { value, process } = (pairs[number] as Pair).invocation;
    const owner = value ?? process;
    const hold = open.get(owner);
    if (call.action === 'acquire') {
      if (hold?.item.call.required) return undefined;
      const next = { item: { number, call }, releasedAt: Number.POSITIVE_INFINITY };
      open.set(owner, next);
      if (call.required) holds.push(next);
    } else if (call.action === 'release') {
      if (hold === undefined) return undefined;
      hold.releasedAt = call.invoked;
      open.delete(owner);
    }
  }
  holds.sort((a, b) => a.item.call.completed - b.item.call.completed);
  const second = holds.findIndex(({ item }, place) => item.call.completed < (holds[place - 1]?.releasedAt ?? 0));
  return second < 0 ? undefined : holds.slice(second - 1, second + 1).map(({ item }) => item);
}

/**
 * Describes two simultaneous owners of a lock: `n3 gave k10 to owner-137 at 68.6 s, though owner-135 had it since 62.5 s.` Returns null unless the
 * contradiction consists of two acquires.
 */
export function twoHoldersInWords(
  { key, pairs }: ObjectCalls,
  { problem: { model, calls }, numbers, unplaced }: Witness,
): string | null {
  const areHeld = calls.length === 2 && calls.every(({ action, required }) => action === 'acquire' && required);
  const [first, second] = [1 - unplaced, unplaced].map((place) => pairs[numbers[place] ?? -1]);
  if (model.name !== mutex.name || !areHeld || first === undefined || second === undefined) return null;
  const [holder, next] = [ownerInWords(first), ownerInWords(second)];
  if (holder === next) return null;
  const node = second.completion?.node ?? second.invocation.node;
  const given =
    node === undefined ? `${key ?? 'The lock'} went to ${next}` : `${node} gave ${key ?? 'the lock'} to ${next}`;
  const [since, at] = [first.completion?.time, second.completion?.time];
  if (since === undefined || at === undefined) return `${given}, though ${holder} had it.`;
  // Formats a time in seconds. Uses millisecond precision if the two times would otherwise look equal.
  const seconds = (ns: number): string => `${(ns / 1e9).toFixed(at - since < 1e8 ? 3 : 1)} s`;
  return `${given} at ${seconds(at)}, though ${holder} had it since ${seconds(since)}.`;
}

function ownerInWords({ invocation: { value, process } }: Pair): string {
  if (value === undefined || value === null) return `process ${process}`;
  return typeof value === 'string' ? value : textOf(value);
}
