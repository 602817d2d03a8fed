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
  tryParseJson,
  type ValueCheck,
} from '../base/value-checks.ts';
import type { TraceEvent, TraceLine } from './trace.ts';

/**
 * Parses a line of `trace.jsonl`. Returns null if the line is malformed. Only fields that are
 * actually used are validated.
 */
export function parseTraceLine(line: string): TraceEvent | null {
  const value = tryParseJson(line);
  return isTraceEvent(value) ? value : null;
}

/**
 * A line that is JSON, but no event. Unlike a torn line, it shows a mistake in the program that
 * wrote it.
 */
export interface InvalidLine extends TraceLine {
  readonly event: 'invalid';
  readonly line: string;
}

/**
 * Parses a line that another Raft implementation wrote on `node`, and fills in its optional fields.
 * Returns null if it is not a JSON object.
 */
export function parseForeignLine(line: string, node: string): TraceEvent | InvalidLine | null {
  const fields = tryParseJson(line);
  if (!isRecord(fields)) {
    return null;
  }
  const { from = node, to = node, kind, term, index = null, entries } = fields;
  const id = `${from} ${to} ${kind} ${term} ${index}`;
  const defaults = { boot: 1, leader: null, position: 0, snapshot: 0, configurations: [], id, from, to, index };
  const event = { ...defaults, ...(fields['event'] === 'snapshot' && { members: [] }), ...fields, node };
  if (Array.isArray(entries)) {
    Object.assign(event, { entries: entries.map((entry) => ({ summary: '', ...entry })) });
  }
  return isTraceEvent(event) ? event : { event: 'invalid', time: 0, boot: 1, node, line: line.slice(0, 200) };
}

function isTraceEvent(value: unknown): value is TraceEvent {
  if (!isRecord(value) || !isNumber(value['time']) || !isNumber(value['boot'])) {
    return false;
  }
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
