// Makes a long run of the broadcast workload from a short one, by repeating its load and faults
// with fresh messages, positions, clients and terms. The final phases come once, at the end.

import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const finalEvents = ['recovery', 'settle', 'convergence'];
const pageLength = 5000;
const maxProcesses = 10_000;

/** Writes an unchecked run of at least `seconds` to `target`. It has no traces and no logs. */
export function tileRun(source, target, seconds) {
  const test = JSON.parse(readFileSync(join(source, 'test.json'), 'utf8'));
  const history = readFileSync(join(source, 'history.jsonl'), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  // After the first final reads, no call is open and the whole log is known.
  const tile = history
    .slice(
      0,
      history.findIndex(({ f }) => f === 'closing'),
    )
    .filter(({ f }) => !finalEvents.includes(f))
    .map(({ final: _, ...operation }) => operation);
  const size = measure(tile);
  const count = Math.ceil((seconds * 1e9) / size.durationNs);

  mkdirSync(target, { recursive: true });
  writeFileSync(
    join(target, 'test.json'),
    JSON.stringify({ ...test, options: { ...test.options, timeLimitMs: seconds * 1000 } }),
  );
  const withRoles = roleReporter(test.options.nodes);
  let index = 0;
  for (let number = 0; number < count; number++) {
    const isLast = number === count - 1;
    const operations = (isLast ? history : tile).map((operation) => shift(operation, number, size)).flatMap(withRoles);
    const lines = (isLast ? withRereads(operations, number, size.log) : operations).map(
      (operation) => `${JSON.stringify({ ...operation, index: index++ })}\n`,
    );
    appendFileSync(join(target, 'history.jsonl'), lines.join(''));
  }
}

function isDelivery({ type, f }) {
  return type === 'ok' && f === 'deliveries';
}

function measure(tile) {
  const log = [];
  const restarts = {};
  for (const { value } of tile.filter(isDelivery)) {
    restarts[value.node] = value.boot - 1;
    for (const [offset, message] of value.messages.entries()) {
      log[value.from + offset - 1] = message;
    }
  }
  return { log, restarts, durationNs: tile.at(-1).time };
}

function shift(operation, number, { log, restarts, durationNs }) {
  const { time, process, f, value } = operation;
  const name = (text) => `${text}.${number}`;
  const names = (texts) => texts.map(name);
  const position = (old) => old + number * log.length;
  const boot = (old) => old + number * restarts[value.node];
  const fields = { message: name, messages: names, fault: name, faults: names, position, from: position, boot };
  const shifted = {
    ...operation,
    time: time + number * durationNs,
    process: process === 'nemesis' ? process : process + number * maxProcesses,
  };
  if (value?.constructor === Object) {
    shifted.value = Object.fromEntries(Object.entries(value).map(([key, old]) => [key, fields[key]?.(old) ?? old]));
  } else if (value !== undefined && process !== 'nemesis') {
    shifted.value = f === 'read-end' ? position(value) : name(value);
  }
  return shifted;
}

/** Adds each node's role after each election. Without traces, the report draws those. */
function roleReporter(nodes) {
  let term = 0;
  return (operation) => {
    const { f, value } = operation;
    if (f !== 'reaction' || value.kind !== 'elected') {
      return operation;
    }
    term++;
    const reports = nodes.flatMap((node) => [
      { ...operation, type: 'invoke', f: 'node-role', value: { node } },
      { ...operation, f: 'node-role', value: { node, role: node === value.node ? 'leader' : 'follower', term } },
    ]);
    return [operation, ...reports];
  };
}

/** After the final restart, clients read each node's whole log, and so also the earlier tiles. */
function withRereads(operations, tiles, log) {
  const earlier = Array.from({ length: tiles }, (_, number) => log.map((message) => `${message}.${number}`)).flat();
  const lastReads = new Map(operations.filter(isDelivery).map((read) => [read.node, read]));
  return operations.flatMap((operation) => {
    const { index, time, f, node, value } = operation;
    const call = { index, time, process: maxProcesses - 1, f, node };
    const pages = [];
    for (let from = 1; lastReads.get(node) === operation && from <= earlier.length; from += pageLength) {
      const messages = earlier.slice(from - 1, from - 1 + pageLength);
      pages.push(
        { ...call, type: 'invoke', value: { from } },
        { ...call, type: 'ok', value: { ...value, from, messages } },
      );
    }
    return [...pages, operation];
  });
}
