// The section "Offsets" of the specification, as claims for oracle.ts.

import type { Validity } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { type Call, Claims, callsOf, range, verdictOf } from './oracle.ts';

export type LogRecord = [offset: number, value: number];
type Send = [['send', key: string, value: number]];
type SendResult = [['send', key: string, number | [offset: number | null, value: number]]];
type PollResult = [['poll', Record<string, LogRecord[]>?]];

export function offsetsOracle(history: readonly Operation[]): Validity {
  const topic = new Topic();
  for (const call of callsOf(history)) {
    topic.add(call);
  }
  const { logs, acknowledged, polled } = topic;
  const wasRead = acknowledged.length > 0 && acknowledged.every((record) => polled.has(record));
  return verdictOf(history, [...logs.values()], wasRead && !topic.hasBlindFinalPoll);
}

class Topic {
  readonly logs = new Map<string, Claims<number>>();
  readonly acknowledged: string[] = [];
  readonly polled = new Set<string>();
  hasBlindFinalPoll = false;
  readonly #cursors = new Map<Operation['process'], Record<string, number>>();

  add(call: Call): void {
    const { f, process, value } = call.invocation;
    const cursors = this.#cursors.get(process) ?? {};
    this.#cursors.set(process, cursors);

    if (f === 'send') {
      this.#send(call);
    } else if (f === 'assign' || f === 'crash' || call.outcome !== 'ok') {
      this.#close(process);
    } else if (f === 'seek') {
      Object.assign(cursors, value);
    } else {
      this.#poll(call, cursors);
    }
  }

  #close(process: Operation['process']): void {
    this.#cursors.delete(process);
    for (const { finalReads } of this.logs.values()) {
      finalReads.delete(`reader ${process}`);
    }
  }

  #send(call: Call): void {
    const [[, key, value]] = call.invocation.value as Send;
    const claims = this.#log(key);
    if (call.outcome !== 'fail') {
      claims.writes.push({ began: call.began, entries: [value] });
    }
    if (call.outcome !== 'ok') {
      return;
    }

    const [[, namedKey, record]] = call.result as SendResult;
    if (Array.isArray(record) && record[0] !== null) {
      claims.require(namedKey === key && record[1] === value);
      claims.showEntry(call, record[0], value);
      this.acknowledged.push(`${key} ${value}`);
    }
  }

  #poll(call: Call, cursors: Record<string, number>): void {
    const { node, process, final } = call.invocation;
    const members = [node ?? `process ${process}`, `reader ${process}`];
    const [[, batches]] = call.result as PollResult;
    if (batches === undefined) {
      this.#close(process);
      return;
    }

    for (const [key, records] of Object.entries(batches)) {
      const claims = this.#log(key);
      for (const [offset, value] of records) {
        const cursor = cursors[key] ?? offset;
        claims.require(offset >= cursor);
        for (const passed of range(cursor, offset - 1)) {
          claims.requireAt(passed, (slot) => slot === null);
        }
        claims.showEntry(call, offset, value);
        claims.advances.push(...members.map((member) => ({ member, position: offset, call })));
        this.polled.add(`${key} ${value}`);
        cursors[key] = offset + 1;
      }
    }

    if (final) {
      this.hasBlindFinalPoll ||= Object.keys(cursors).length === 0;
      for (const [key, cursor] of Object.entries(cursors)) {
        for (const member of members) {
          this.#log(key).finalReads.set(member, { call, end: cursor - 1, concerns: () => true });
        }
      }
    }
  }

  #log(key: string): Claims<number> {
    const claims = this.logs.get(key) ?? new Claims<number>({ firstPosition: 0, mayHaveHoles: true });
    this.logs.set(key, claims);
    return claims;
  }
}
