import {
  isBoolean,
  isListOf,
  isNullOr,
  isNumber,
  isOptional,
  isPair,
  isRecord,
  isRecordWith,
  isText,
  type ValueCheck,
} from '../base/value-checks.ts';
import type { TraceEvent } from './trace.ts';

/** Parses a line of `trace.jsonl`. Returns null if the line is malformed. Only fields that are actually used are validated. */
export function parseTraceLine(line: string): TraceEvent | null {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    return null;
  }
  return isTraceEvent(value) ? value : null;
}

function isTraceEvent(value: unknown): value is TraceEvent {
  if (!isRecord(value) || !isNumber(value['time']) || !isNumber(value['boot'])) return false;
  return checks.get(value['event'])?.(value) === true;
}

const isMembers = isListOf(isRecordWith({ id: isText, role: isText }));
const isRole: ValueCheck = (value) => roles.includes(value as string);
const roles: readonly string[] = ['follower', 'pre-candidate', 'candidate', 'leader'];
const hasIndex = isRecordWith({ index: isNumber });
const isMessage = isRecordWith({ id: isText, from: isText, to: isText, kind: isText, term: isNumber });

const checks: ReadonlyMap<unknown, ValueCheck> = new Map<TraceEvent['event'], ValueCheck>([
  ['start', isRecord],
  ['send', isMessage],
  ['receive', isMessage],
  ['drop', isMessage],
  [
    'recovered',
    isRecordWith({
      term: isNumber,
      index: isNumber,
      snapshot: isNumber,
      votedFor: isNullOr(isText),
      terms: isListOf(isPair),
      configurations: isListOf(isRecordWith({ index: isNumber, members: isMembers })),
    }),
  ],
  [
    'append',
    isRecordWith({
      index: isNumber,
      entries: isListOf(isRecordWith({ term: isNumber, summary: isText, members: isOptional(isMembers) })),
    }),
  ],
  ['truncate', hasIndex],
  ['durable', hasIndex],
  ['role', isRecordWith({ role: isRole, term: isNumber })],
  ['commit', isRecordWith({ commitIndex: isNumber, position: isNumber })],
  [
    'snapshot',
    isRecordWith({
      index: isNumber,
      installed: isBoolean,
      term: isNumber,
      members: isMembers,
      position: isNumber,
    }),
  ],
  ['members', isRecordWith({ members: isMembers })],
]);
