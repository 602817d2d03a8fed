import * as v from 'valibot';
import { isNumber, isRecord, tryParseJson } from '../base/value-checks.ts';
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

  // A message without an id gets one that its sender and its receiver derive alike.
  const id = `${from} ${to} ${kind} ${term} ${index}`;
  const defaults = { boot: 1, leader: null, position: 0, snapshot: 0, configurations: [], id, from, to, index };

  const event: Record<string, unknown> = { ...defaults, ...fields, node };
  if (event['event'] === 'snapshot' && !('members' in event)) {
    event['members'] = [];
  }
  if (Array.isArray(entries)) {
    event['entries'] = entries.map((entry) => ({ summary: '', ...entry }));
  }
  return isTraceEvent(event) ? event : { event: 'invalid', time: 0, boot: 1, node, line: line.slice(0, 200) };
}

function isTraceEvent(value: unknown): value is TraceEvent {
  if (!isRecord(value) || !isNumber(value['time']) || !isNumber(value['boot'])) {
    return false;
  }
  // Most lines are messages, for which a schema would cost half as much again as parsing them.
  const { event, id, from, to, kind, term } = value;
  if (event === 'send' || event === 'receive' || event === 'drop') {
    return [id, from, to, kind].every((field) => typeof field === 'string') && isNumber(term);
  }
  const schema = eventSchemas.get(event);
  return schema !== undefined && v.is(schema, value);
}

const number = v.custom<number>(isNumber);
const members = v.array(v.object({ id: v.string(), role: v.string() }));
const logEntry = v.object({ term: number, summary: v.string(), members: v.optional(members) });

/** The fields of other events. Traces are long, and `v.variant` would try them one by one. */
const eventSchemas: ReadonlyMap<unknown, v.GenericSchema> = new Map<TraceEvent['event'], v.GenericSchema>([
  ['start', v.object({})],
  [
    'recovered',
    v.object({
      term: number,
      index: number,
      snapshot: number,
      votedFor: v.nullable(v.string()),
      terms: v.array(v.strictTuple([number, number])),
      configurations: v.array(v.object({ index: number, members })),
    }),
  ],
  ['append', v.object({ index: number, entries: v.array(logEntry) })],
  ['truncate', v.object({ index: number })],
  ['durable', v.object({ index: number })],
  ['role', v.object({ role: v.picklist(['follower', 'pre-candidate', 'candidate', 'leader']), term: number })],
  ['commit', v.object({ commitIndex: number, position: number })],
  ['snapshot', v.object({ index: number, installed: v.boolean(), term: number, members, position: number })],
  ['members', v.object({ members })],
]);
