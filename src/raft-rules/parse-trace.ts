import * as v from 'valibot';
import { isNumber, isRecord, tryParseJson } from '../base/value-checks.ts';
import type { TraceEvent, TraceLine } from './trace.ts';

/**
 * A trace line that is a JSON object, but not a valid event. Unlike a line that a crash has cut
 * off, it shows a mistake in the program that wrote it.
 */
export interface InvalidLine extends TraceLine {
  readonly event: 'invalid';
  readonly line: string;
}

/**
 * Parses a line of the trace of `node`, and fills in its optional fields.
 * Returns null if it is not a JSON object.
 */
export function parseTraceLine(line: string, node: string): TraceEvent | InvalidLine | null {
  const event = tryParseJson(line);
  if (!isRecord(event)) {
    return null;
  }
  fillDefaults(event, node);
  return isTraceEvent(event) ? event : { event: 'invalid', time: 0, boot: 1, node, line: line.slice(0, 200) };
}

function fillDefaults(event: Record<string, unknown>, node: string): void {
  const { entries } = event;
  event['node'] = node;
  // `boot` counts how often the node has been started.
  event['boot'] ??= 1;
  switch (event['event']) {
    case 'send':
    case 'receive':
    case 'drop':
      event[event['event'] === 'receive' ? 'to' : 'from'] ??= node;
      event['index'] ??= null;
      // If a message has no id, build one from its fields, so that the sender's and the receiver's
      // lines get the same id.
      event['id'] = String(event['id'] ?? ['from', 'to', 'kind', 'term', 'index'].map((field) => event[field]));
      return;
    case 'recovered':
      event['snapshot'] ??= 0;
      event['configurations'] ??= [];
      return;
    case 'role':
      event['leader'] ??= null;
      return;
    case 'append':
      event['entries'] = Array.isArray(entries) ? entries.map((entry) => ({ summary: '', ...entry })) : null;
      return;
    case 'snapshot':
      event['members'] ??= [];
      return;
    case 'read':
      event['index'] ??= null;
      return;
  }
}

function isTraceEvent(value: unknown): value is TraceEvent {
  if (!isRecord(value) || !isNumber(value['time']) || !isNumber(value['boot'])) {
    return false;
  }
  // Validate messages by hand. They make up most lines, and a schema would add about 50% to the
  // time that parsing takes.
  const { event, from, to, kind, term, index, granted } = value;
  if (event === 'send' || event === 'receive' || event === 'drop') {
    const hasNames = [from, to, kind].every((field) => typeof field === 'string');
    return hasNames && isNumber(term) && isNumber(index ?? 0) && typeof (granted ?? false) === 'boolean';
  }
  const schema = eventSchemas.get(event);
  return schema !== undefined && v.is(schema, value);
}

const number = v.custom<number>(isNumber);
const memberRole = v.picklist(['voter', 'learner', 'incoming', 'outgoing', 'demoted']);
const members = v.array(v.object({ id: v.string(), role: memberRole }));
const logEntry = v.object({ term: number, summary: v.string(), members: v.optional(members) });

/**
 * The schemas of all events except messages. A map lookup is faster than `v.variant`, which would
 * try the schemas one by one.
 */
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
  ['commit', v.object({ commitIndex: number, term: number, position: v.optional(number) })],
  [
    'snapshot',
    v.object({ index: number, installed: v.boolean(), term: number, members, position: v.optional(number) }),
  ],
  ['read', v.object({ id: v.union([v.string(), number]), index: v.nullable(number), lease: v.optional(v.boolean()) })],
  ['members', v.object({ members })],
]);
