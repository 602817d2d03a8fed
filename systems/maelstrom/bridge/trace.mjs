import { appendFileSync, statSync } from 'node:fs';
import { restoreNumbers } from './lines.mjs';

/** The traces of all nodes together have at most this size. It holds about 250,000 messages. */
const maxTotalBytes = 64 * 2 ** 20;
const maxValueChars = 60;
const maxFieldsChars = 200;

/** Returns a function that appends an event to the node's trace, which ../messages.ts reads. */
export function openTrace(path, nodeCount) {
  let freeBytes = maxTotalBytes / nodeCount - (statSync(path, { throwIfNoEntry: false })?.size ?? 0);
  const append = (event) => {
    const time = Math.round((performance.timeOrigin + performance.now()) * 1e6);
    const line = `${JSON.stringify({ time, ...event })}\n`;
    try {
      // A buffered line would be lost in a kill, and its message would seem not to have arrived.
      appendFileSync(path, line);
      freeBytes -= Buffer.byteLength(line);
    } catch {
      // A full disk must not stop the bridge.
    }
  };
  const trace = (event) => {
    if (freeBytes <= 0) {
      return;
    }
    append(event);
    if (freeBytes <= 0) {
      append({ event: 'full' });
    }
  };
  // These lines distinguish a node that receives nothing from a trace that has ended.
  setInterval(() => trace({ event: 'alive' }), 1000);
  return trace;
}

/** Abbreviates a body whose numbers are protected. A long value must not hide the other fields. */
export function summarize({ type = 'a message', ...fields }) {
  const format = (value) => truncate(restoreNumbers(JSON.stringify(value)), maxValueChars);
  const pairs = Object.entries(fields).map(([name, value]) => `${name}: ${format(value)}`);
  return {
    type: typeof type === 'string' ? truncate(type, maxValueChars) : format(type),
    fields: truncate(pairs.join(', '), maxFieldsChars),
  };
}

function truncate(text, maxChars) {
  return text.length > maxChars ? `${text.slice(0, maxChars - 1)}…` : text;
}
