// A clearer explanation for a lock that is not linearizable. The mutex model knows no owners, so
// its counterexample may be any set of acquires and releases. Users want to read that two owners
// held the lock at once. This file looks for such a pair; it has no part in the verdict.
//
// A call is `required` if it is known to have taken effect, unlike a call that timed out.

import { stringify } from '../../base/stringify.ts';
import { nodeOf, type Pair } from '../../history/operation.ts';
import type { ObjectCalls } from './calls.ts';
import type { CallRef } from './model.ts';
import { mutex } from './models/mutex.ts';
import type { Witness } from './witness.ts';

/** One owner's hold on the lock, from its acquire until it invoked the release. */
interface Hold {
  readonly acquire: CallRef;
  releasedAt: number;
}

/**
 * Returns the first pair of acquires that show two owners holding a lock at the same time. The
 * owner is the operation's value, or its process if it has no value. Returns undefined if there is
 * no such pair, or if one owner releases a lock that another acquired.
 */
export function findDoubleAcquire(part: ObjectCalls): readonly CallRef[] | undefined {
  const holds = part.problem.model.name === mutex.name ? findHolds(part) : undefined;
  if (holds === undefined) {
    return undefined;
  }

  holds.sort((a, b) => a.acquire.call.completed - b.acquire.call.completed);
  for (let i = 1; i < holds.length; i++) {
    const previous = holds[i - 1]!;
    const { acquire } = holds[i]!;
    if (acquire.call.completed < previous.releasedAt) {
      return [previous.acquire, acquire];
    }
  }
  return undefined;
}

/**
 * Returns the holds whose acquire succeeded, or undefined if an owner acquires the lock while
 * holding it, or releases it without having acquired it.
 */
function findHolds({ problem, pairs }: ObjectCalls): Hold[] | undefined {
  const holds: Hold[] = [];
  const open = new Map<unknown, Hold>();
  for (const [id, call] of problem.calls.entries()) {
    const { value, process } = pairs[id]!.invocation;
    const owner = value ?? process;
    const hold = open.get(owner);

    if (call.action === 'acquire') {
      if (hold?.acquire.call.required) {
        return undefined;
      }
      const next = { acquire: { id, call }, releasedAt: Number.POSITIVE_INFINITY };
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
  return holds;
}

/**
 * Describes two simultaneous owners of a lock: `n3 granted k10 to owner-137 at 68.6 s, while
 * owner-135 had held it since 62.5 s.` Returns null unless the counterexample (`Witness`) consists
 * of two acquires.
 */
export function describeDoubleAcquire(
  { key, pairs }: ObjectCalls,
  { problem: { model, calls }, ids, unplaced }: Witness,
): string | null {
  const areBothAcquires = calls.length === 2 && calls.every(({ action, required }) => action === 'acquire' && required);
  if (model.name !== mutex.name || !areBothAcquires || unplaced < 0) {
    return null;
  }

  // `unplaced` is the index of the call that the checker could not linearize. That is the acquire
  // that succeeded while the lock was held.
  const acquires = ids.map((id) => pairs[id]!);
  const first = acquires[unplaced === 0 ? 1 : 0]!;
  const second = acquires[unplaced]!;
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

  const digits = digitsToTellApart(acquiredAt - heldSince);
  // If the history file has its own notation for times (`fileTime`), quote that.
  const when = ({ completion }: Pair, ns: number): string =>
    completion?.fileTime === undefined ? `${(ns / 1e9).toFixed(digits)} s` : `time ${completion.fileTime}`;
  return `${grant} at ${when(second, acquiredAt)}, while ${holder} had held it since ${when(first, heldSince)}.`;
}

/** How many decimals of a second it takes to show that two times differ by `gapNs`. */
function digitsToTellApart(gapNs: number): number {
  if (gapNs >= 1e8) {
    return 1;
  }
  if (gapNs >= 1e6) {
    return 3;
  }
  return gapNs >= 1e3 ? 6 : 9;
}

function formatOwner({ invocation: { value, process } }: Pair): string {
  if (value === undefined || value === null) {
    return `process ${process}`;
  }
  return typeof value === 'string' ? value : stringify(value);
}
