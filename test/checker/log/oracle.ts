// A brute-force oracle for "Ordered logs" in docs/concepts/checkers.md. It was written without
// sight of the checker, and is the exact specification: change it only if a guarantee changes.
//
// Broadcasts and watches are restated as `Claims` about a log. This file infers nothing from them,
// but tries every write at every position, and every instant for every commit, until all hold.
// Instant t lies between the operations t and t + 1, and has room for several commits.

import type { Validity } from '../../../src/checker/verdict.ts';
import { lastEvent } from '../../../src/history/events.ts';
import { clientPairs, type Operation } from '../../../src/history/operation.ts';

/** A client's call. Unless `outcome` is `ok`, `result` means something only in `log`. */
export interface Call {
  readonly invocation: Operation;
  readonly outcome: Operation['type'];
  readonly result: unknown;
  readonly began: number;
  readonly ended: number;
}

/** The calls of a history, in the order of their completions. */
export function callsOf(history: readonly Operation[]): Call[] {
  const calls = clientPairs(history).map(({ invocation, completion }) => ({
    invocation,
    outcome: completion?.type ?? 'info',
    result: completion?.value,
    began: invocation.index,
    ended: completion?.index ?? history.length,
  }));
  return calls.sort((a, b) => a.ended - b.ended);
}

/** A write that did not fail. It becomes one of `entries`, at one position, or nothing. */
export interface Write<Entry> {
  readonly began: number;
  readonly entries: readonly Entry[];
}

/** What a candidate log has at one position. Null is a hole. */
type Slot<Entry> = { readonly write: Write<Entry>; readonly entry: Entry } | null;

interface FinalRead<Entry> {
  readonly call: Call;
  readonly end: number;
  readonly concerns: (entry: Entry) => boolean;
}

/** All that a history says about one log. */
export class Claims<Entry> {
  readonly writes: Write<Entry>[] = [];
  readonly contents: { position: number; holds: (slot: Slot<Entry>) => boolean }[] = [];
  readonly shown: { position: number; call: Call }[] = [];
  readonly endReads: { position: number; call: Call }[] = [];
  /** The last final read of each member, and of each open reader. */
  readonly finalReads = new Map<string, FinalRead<Entry>>();
  /** How far the responses of the members went. */
  readonly advances: { member: string; position: number; call: Call }[] = [];
  readonly firstPosition: number;
  readonly mayHaveHoles: boolean;
  isImpossible = false;

  constructor(shape: { firstPosition: number; mayHaveHoles: boolean }) {
    this.firstPosition = shape.firstPosition;
    this.mayHaveHoles = shape.mayHaveHoles;
  }

  /** A guarantee that is kept or broken whatever the log is. */
  require(isKept: boolean): void {
    this.isImpossible ||= !isKept;
  }

  requireAt(position: number, holds: (slot: Slot<Entry>) => boolean): void {
    this.contents.push({ position, holds });
  }

  showEntry(call: Call, position: number, entry: Entry): void {
    this.shown.push({ position, call });
    this.requireAt(position, (slot) => slot?.entry === entry);
  }

  showEnd(call: Call, position: number): void {
    this.shown.push({ position, call });
    this.endReads.push({ position, call });
  }

  highestShown(before = Number.POSITIVE_INFINITY): number {
    const earlier = this.shown.filter(({ call }) => call.ended < before);
    return Math.max(this.firstPosition - 1, ...earlier.map(({ position }) => position));
  }
}

/** The integers from `first` to `last`, inclusive. */
export function range(first: number, last: number): number[] {
  const integers = [];
  for (let integer = first; integer <= last; integer++) {
    integers.push(integer);
  }
  return integers;
}

export function wasCutShort(history: readonly Operation[]): boolean {
  const wait = lastEvent(history, 'convergence')?.value;
  return wait !== undefined && wait !== 'settled' && wait !== 'stuck';
}

export function verdictOf<Entry>(
  history: readonly Operation[],
  logs: readonly Claims<Entry>[],
  wasReadCompletely: boolean,
): Validity {
  if (logs.every((claims) => someLog(claims, (log) => keepsAgreement(claims, log)))) {
    return wasReadCompletely && !wasCutShort(history) ? true : 'unknown';
  }
  return wasCutShort(history) && logs.every((claims) => someLog(claims, () => true)) ? 'unknown' : false;
}

/**
 * Whether a log exists that is safe and `isWanted`. Candidates end at the highest position shown,
 * since no claim needs a later entry.
 */
function someLog<Entry>(claims: Claims<Entry>, isWanted: (log: readonly Slot<Entry>[]) => boolean): boolean {
  const last = claims.highestShown();
  const entries = claims.writes.flatMap((write) => write.entries.map((entry) => ({ write, entry })));
  const slots: Slot<Entry>[] = claims.mayHaveHoles ? [null, ...entries] : entries;
  const choices = range(0, last).map((position) => {
    const here = claims.contents.filter((claim) => claim.position === position);
    return (position < claims.firstPosition ? [null] : slots).filter((slot) => here.every(({ holds }) => holds(slot)));
  });

  const extend = (log: readonly Slot<Entry>[]): boolean => {
    if (log.length > last) {
      return isWanted(log) && someInstants(claims, log);
    }
    const isUnused = (slot: Slot<Entry>) => slot === null || log.every((other) => other?.write !== slot.write);
    return choices[log.length]!.some((slot) => isUnused(slot) && extend([...log, slot]));
  };
  return !claims.isImpossible && extend([]);
}

/** Whether the log can reach its positions, holes included, at instants that fit real time. */
function someInstants<Entry>(claims: Claims<Entry>, log: readonly Slot<Entry>[]): boolean {
  const fits = (position: number, instant: number) =>
    instant >= (log[position]?.write.began ?? 0) &&
    claims.shown.every((shown) => shown.position !== position || instant < shown.call.ended) &&
    claims.endReads.every((read) => read.position !== position - 1 || instant >= read.call.began);

  const instants = range(0, Math.max(0, ...claims.shown.map(({ call }) => call.ended)));
  let possible = [0];
  for (const position of range(claims.firstPosition, log.length - 1)) {
    const previous = possible;
    possible = instants.filter((instant) => previous.some((before) => before <= instant) && fits(position, instant));
  }
  return possible.length > 0;
}

function keepsAgreement<Entry>(claims: Claims<Entry>, log: readonly Slot<Entry>[]): boolean {
  return [...claims.finalReads].every(([member, { call, end, concerns }]) => {
    const lacking = log.slice(end + 1, claims.highestShown(call.began) + 1);
    const isAdvancing = claims.advances.some(
      (later) => later.member === member && later.call.ended > call.ended && later.position > end,
    );
    return isAdvancing || lacking.every((slot) => slot === null || !concerns(slot.entry));
  });
}
