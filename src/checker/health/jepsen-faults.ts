// Extracts the faults from a history that Jepsen recorded.
//
// Jepsen's nemesis writes two `info` lines for each call: one before it, and one with its result.
// Only their names link a fault to the call that heals it. The names follow these conventions:
//
//   start, start-partition      until stop, stop-partition
//   kill, kill-db               until restart, restart-db; in a test without those, start, start-db
//   pause, pause-db             until resume, resume-db
//   bump-clock, strobe-clock    until reset-clock
//   partition, partition-one    until stop-partition
//
// `heal` ends every fault. Any other call, such as `bitflip`, is a fault that ends with the call.

import { truncateMiddle } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import { isEventName } from '../../history/events.ts';
import { isMissing } from '../../history/fields.ts';
import { indicesOf, type Operation, type Pair } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';

/** Returns the faults that the operations of Jepsen's nemesis describe. */
export function extractJepsenFaults(operations: readonly Operation[]): FaultRecord[] {
  const calls = pairLines(operations.filter(({ f }) => !isEventName(f)));
  const names = new Set(calls.map(({ invocation }) => invocation.f));
  const healers = new Map([...names].map((f) => [f, healerOf(f, names)]));
  const healingNames = new Set(healers.values());

  const faults: { readonly start: Pair; stop: Pair | undefined }[] = [];
  let active: typeof faults = [];
  for (const call of calls) {
    const { f } = call.invocation;
    const healer = healers.get(f);
    // A name such as `start-db` looks like a fault, but is none if it heals this test's `kill-db`.
    const isFault = healer === undefined ? !harmlessName.test(f) : !healingNames.has(f);
    if (isFault) {
      const fault = { start: call, stop: healer === undefined ? call : undefined };
      faults.push(fault);
      active.push(fault);
    } else if (call.completion?.error === undefined) {
      for (const fault of active.filter(({ start }) => f === 'heal' || f === healers.get(start.invocation.f))) {
        fault.stop = call;
      }
    }
    active = active.filter(({ stop }) => stop === undefined);
  }
  return faults.map(({ start, stop }) => toFaultRecord(start, stop));
}

/**
 * Matches the names of calls that heal or only observe. Such a call is never a fault, even without
 * a matching fault before it, because a Jepsen test ends by healing everything.
 */
const harmlessName = /^(?:stop|restart|resume|reset|heal|check)(?:-|$)/;

/** The name of the call that ends the fault `f`, given all the `names` that the test uses. */
function healerOf(f: string, names: ReadonlySet<string>): string | undefined {
  const [verb = ''] = f.split('-', 1);
  const suffix = f.slice(verb.length);
  switch (verb) {
    case 'start':
      return `stop${suffix}`;
    case 'kill':
      return names.has(`restart${suffix}`) ? `restart${suffix}` : `start${suffix}`;
    case 'pause':
      return `resume${suffix}`;
    case 'bump':
    case 'strobe':
      return `reset${suffix}`;
    case 'partition':
      return 'stop-partition';
    default:
      return undefined;
  }
}

/**
 * Pairs the two history lines of each call. They are adjacent, because the nemesis makes one call
 * at a time.
 */
function pairLines(operations: readonly Operation[]): Pair[] {
  const calls: { readonly invocation: Operation; completion: Operation | null }[] = [];
  for (const operation of operations) {
    const last = calls.at(-1);
    if (last?.completion === null && last.invocation.f === operation.f) {
      last.completion = operation;
    } else {
      calls.push({ invocation: operation, completion: null });
    }
  }
  return calls;
}

function toFaultRecord(start: Pair, stop: Pair | undefined): FaultRecord {
  const { invocation, completion } = start;
  const nemesis = invocation.f === 'start' ? 'fault' : invocation.f.replace(/^start-/, '');
  const error = completion?.error;
  const end = stop?.completion ?? stop?.invocation;
  return {
    nemesis,
    description: describeValue(completion?.value ?? invocation.value) ?? invocation.f,
    startTime: invocation.time ?? 0,
    injectedTime: completion?.time,
    stopTime: stop === start ? end?.time : stop?.invocation.time,
    endTime: end?.time,
    effective: error === undefined,
    evidence: [error?.message ?? "Jepsen's nemesis reported no error; the effect was not measured"],
    operations: [...new Set([start, stop ?? start].flatMap(indicesOf))],
  };
}

function describeValue(value: unknown): string | undefined {
  if (isMissing(value)) {
    return undefined;
  }
  return truncateMiddle(typeof value === 'string' ? value : stringify(value));
}
