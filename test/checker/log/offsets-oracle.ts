// A brute-force oracle for the section "Offsets" of docs/concepts/checkers.md. It was written
// without sight of the checker, and is the exact specification: change it only if a guarantee does.
//
// It looks for a world that explains the history: an instant for each commit, and an offset for
// each committed record. A transaction that is not known to be committed aborts in that world,
// because its commit would explain nothing.

import type { Validity } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { type Call, callsOf, range, wasCutShort } from './oracle.ts';

export type LogRecord = [offset: number, value: number];
export type Step =
  | ['send', key: string, number | [offset: number | null, value: number]]
  | ['poll', (Record<string, LogRecord[]> | null)?];

/** A sighting is a response's statement that a record is at an offset. */
interface Sighting {
  readonly call: Call;
  readonly key: string;
  readonly offset: number;
  readonly value: number;
}

interface Send {
  readonly call: Call;
  readonly step: number;
  readonly key: string;
  readonly value: number;
  readonly ack: Sighting | undefined;
}

interface FinalRead {
  readonly call: Call;
  readonly key: string;
  readonly end: number;
  readonly member: string;
}

interface Reader {
  cursors: Map<string, number>;
  /** An abort was the last to set the cursors of these keys. */
  rewound: Set<string>;
  isSubscribed: boolean;
}

/** A candidate log gives each of its records an offset. All other offsets are holes. */
type Log = readonly { readonly send: Send; readonly offset: number }[];

export function offsetsOracle(history: readonly Operation[]): Validity {
  const seen = new Observations(history);
  const committed = seen.sends.filter(({ call }) => Number.isFinite(seen.knownCommittedAt(call)));
  const keys = new Set(committed.map(({ key }) => key));

  const isExplained =
    !seen.wentBack &&
    seen.polled.every((record) => committed.some((send) => isSameRecord(send, record))) &&
    committed.every((send) => isSameRecord(send, send.ack ?? send)) &&
    canAllCommit(seen, committed, history.length) &&
    [...keys].every((key) => new LogSearch(seen, key, committed).succeeds());
  if (!isExplained) {
    return false;
  }

  const wasRead = committed.some(({ ack }) => ack) && committed.every((send) => seen.pollsOf(send).length > 0);
  return wasRead && !seen.hasBlindFinalPoll && !seen.wasCutShort ? true : 'unknown';
}

function isSameRecord(a: Send | Sighting, b: Send | Sighting): boolean {
  return a.key === b.key && a.value === b.value;
}

function membersOf({ invocation: { node, process } }: Call): [member: string, reader: string] {
  return [node ?? `process ${process}`, `reader ${process}`];
}

/** Tries to commit every transaction at every instant. An early commit never hinders another. */
function canAllCommit(seen: Observations, sends: readonly Send[], lastInstant: number): boolean {
  const reads = sends.flatMap((send) => seen.pollsOf(send).map(({ call }) => ({ writer: send.call, reader: call })));
  const open = new Set(reads.map(({ writer }) => writer));
  for (const instant of range(0, lastInstant)) {
    const canCommit = (call: Call) =>
      call.began <= instant &&
      reads.every(({ writer, reader }) => reader !== call || !open.has(writer)) &&
      reads.every(({ writer, reader }) => writer !== call || instant < reader.ended);
    for (let next = [...open].find(canCommit); next; next = [...open].find(canCommit)) {
      open.delete(next);
    }
  }
  return open.size === 0;
}

/** Tries every committed record of one key at every offset. */
class LogSearch {
  readonly #seen: Observations;
  readonly #key: string;
  readonly #sends: Send[];
  readonly #sightings: Sighting[];
  readonly #shown: Sighting[];

  constructor(seen: Observations, key: string, committed: readonly Send[]) {
    this.#seen = seen;
    this.#key = key;
    this.#sends = committed.filter((send) => send.key === key);
    const polled = seen.polled.filter((record) => record.key === key);
    const acks = this.#sends.flatMap(({ ack }) => ack ?? []);
    this.#sightings = [...polled, ...acks];
    this.#shown = [...polled, ...acks.filter(({ call }) => call.outcome === 'ok')];
  }

  /** As the specification says, each record without a sighting is considered alone. */
  succeeds(): boolean {
    const sighted = this.#sends.filter((send) => this.#sightings.some((record) => isSameRecord(send, record)));
    const others = this.#sends.filter((send) => !sighted.includes(send));
    const hasRoom = (log: Log, send: Send) => {
      const known = this.#seen.knownCommittedAt(send.call);
      const later = log.filter((entry) => entry.send.call.began > known);
      return this.#offsetsFor(send).some((offset) => later.every((entry) => offset < entry.offset));
    };

    const extend = (log: Log): boolean => {
      const next = sighted[log.length];
      return next
        ? this.#offsetsFor(next).some((offset) => extend([...log, { send: next, offset }]))
        : keepsSendOrder(log) && this.#keepsAgreement(log) && others.every((send) => hasRoom(log, send));
    };
    return extend([]);
  }

  /** Returns the offsets at which the record contradicts no response. */
  #offsetsFor(send: Send): number[] {
    const { finalReads, passed } = this.#seen;
    const highest = this.#highestShown(Number.POSITIVE_INFINITY);
    const known = this.#seen.knownCommittedAt(send.call);
    const toEnd = finalReads.filter(({ key, end, call }) => key === this.#key && end >= highest && call.began > known);
    const last = Math.max(0, ...this.#sightings.map(({ offset }) => offset + 1));

    return range(0, last).filter(
      (offset) =>
        offset > this.#highestShown(send.call.began) &&
        (this.#seen.wasCutShort || toEnd.every(({ end }) => offset <= end)) &&
        !passed.has(`${this.#key} ${offset}`) &&
        this.#sightings.every((record) => (record.offset === offset) === isSameRecord(record, send)),
    );
  }

  #keepsAgreement(log: Log): boolean {
    const reads = [...this.#seen.countingReads.values()].filter(({ key }) => key === this.#key);
    return reads.every(({ call, key, end, member }) => {
      const isAdvancing = this.#seen.polled
        .filter((later) => later.call.ended > call.ended && membersOf(later.call).includes(member))
        .some((later) => later.key === key && later.offset > end);
      const isComplete = log.every(({ offset }) => offset <= end || offset > this.#highestShown(call.began));
      return isComplete || isAdvancing || this.#seen.wasCutShort;
    });
  }

  #highestShown(before: number): number {
    return Math.max(-1, ...this.#shown.filter(({ call }) => call.ended < before).map(({ offset }) => offset));
  }
}

function keepsSendOrder(log: Log): boolean {
  return log.every((a) =>
    log.every((b) => a.send.call !== b.send.call || a.send.step >= b.send.step || a.offset < b.offset),
  );
}

/** Collects what the clients sent and saw, by following their cursors. */
class Observations {
  readonly sends: Send[] = [];
  readonly polled: Sighting[] = [];
  /** A cursor passed these keys and offsets on its way to a record. */
  readonly passed = new Set<string>();
  readonly finalReads: FinalRead[] = [];
  /** For each key, only the last final read of each member and of each open reader counts. */
  readonly countingReads = new Map<string, FinalRead>();
  readonly wasCutShort: boolean;
  wentBack = false;
  hasBlindFinalPoll = false;

  constructor(history: readonly Operation[]) {
    this.wasCutShort = wasCutShort(history);
    const readers = new Map<Operation['process'], Reader>();
    for (const call of callsOf(history)) {
      const { f, process } = call.invocation;
      const reader = readers.get(process) ?? { cursors: new Map(), rewound: new Set<string>(), isSubscribed: false };
      readers.set(process, reader);
      if (['send', 'poll', 'txn'].includes(f)) {
        this.#transact(call, reader);
      } else {
        move(call, reader);
      }

      const isCompleted = call.ended < history.length;
      for (const [id, { member, key }] of this.countingReads) {
        if (isCompleted && member === membersOf(call)[1] && !reader.cursors.has(key)) {
          this.countingReads.delete(id);
        }
      }
    }
  }

  pollsOf(send: Send): Sighting[] {
    return this.polled.filter((record) => isSameRecord(record, send));
  }

  /** Returns infinity if the transaction is never known to be committed. */
  knownCommittedAt(call: Call): number {
    const sends = this.sends.filter((send) => send.call === call && call.outcome !== 'fail');
    const acks = sends.filter(({ ack }) => call.outcome === 'ok' && (ack || call.invocation.f === 'txn'));
    return Math.min(...[...acks, ...sends.flatMap((send) => this.pollsOf(send))].map((proof) => proof.call.ended));
  }

  #transact(call: Call, reader: Reader): void {
    const before = new Map(reader.cursors);
    const polls: (Record<string, LogRecord[]> | undefined)[] = [];
    for (const [step, request] of (call.invocation.value as Step[]).entries()) {
      const result = (call.result as Step[] | undefined)?.[step] ?? request;
      if (result[0] === 'poll') {
        polls.push(result[1] ?? undefined);
        this.#poll(call, reader, polls.at(-1));
      } else {
        const [offset, value] = Array.isArray(result[2]) ? result[2] : [null, result[2]];
        const ack = offset === null ? undefined : { call, key: result[1], offset, value };
        this.sends.push({ call, step, key: request[1] as string, value: request[2] as number, ack });
      }
    }

    if (polls.length === 0) {
      return;
    }
    if (polls.includes(undefined) || call.outcome === 'info') {
      reader.cursors.clear();
    } else if (call.outcome === 'fail') {
      reader.cursors = before;
      reader.rewound = new Set(before.keys());
    } else if (call.invocation.final) {
      this.#finalPoll(call, reader);
    }
  }

  #poll(
    call: Call,
    { cursors, rewound, isSubscribed }: Reader,
    batches: Record<string, LogRecord[]> | undefined,
  ): void {
    for (const [key, records] of Object.entries(batches ?? {})) {
      for (const [offset, value] of records) {
        const cursor = cursors.get(key) ?? offset;
        this.wentBack ||= offset < cursor && !rewound.has(key);
        rewound.delete(key);
        for (const hole of range(cursor, offset - 1)) {
          this.passed.add(`${key} ${hole}`);
        }
        this.polled.push({ call, key, offset, value });
        cursors.set(key, offset + 1);
      }
    }
    if (isSubscribed || batches === undefined) {
      cursors.clear();
    }
  }

  #finalPoll(call: Call, { cursors, isSubscribed }: Reader): void {
    this.hasBlindFinalPoll ||= cursors.size === 0 && !isSubscribed;
    for (const [key, cursor] of cursors) {
      for (const member of membersOf(call)) {
        const read = { call, key, end: cursor - 1, member };
        this.finalReads.push(read);
        this.countingReads.set(`${member} ${key}`, read);
      }
    }
  }
}

function move({ invocation: { f, value }, outcome }: Call, reader: Reader): void {
  if (f === 'subscribe' || f === 'crash') {
    reader.cursors.clear();
    reader.isSubscribed = f === 'subscribe';
  } else if (outcome !== 'ok') {
    reader.cursors.clear();
  } else if (f === 'assign') {
    reader.cursors = new Map([...reader.cursors].filter(([key]) => (value as string[]).includes(key)));
    reader.isSubscribed = false;
  } else if (!reader.isSubscribed) {
    reader.cursors = new Map([...reader.cursors, ...Object.entries(value as Record<string, number>)]);
    reader.rewound = new Set([...reader.rewound].filter((key) => !(key in (value as object))));
  }
}
