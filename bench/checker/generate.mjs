/**
 * Prints the history of a linearizable object under concurrent clients, as JSON lines.
 *
 *   node bench/checker/generate.mjs KIND OPERATIONS CLIENTS [--crash P] [--values N] [--keys N] [--bad] [--seed N]
 *
 * KIND is `register-unique` (reads, and writes of unique values), `cas` (reads, writes and
 * compare-and-set of a few values), `kv` (`cas` on several keys) or `queue`. Each operation takes
 * effect at a random instant between its invocation and its completion. With probability `--crash`
 * its outcome is unknown. `--bad` corrupts one read near the end; with few values, the history may
 * stay linearizable.
 */
import { parseArgs } from 'node:util';
import { xorshift } from './xorshift.mjs';

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    crash: { type: 'string', default: '0' },
    values: { type: 'string', default: '5' },
    keys: { type: 'string' },
    bad: { type: 'boolean', default: false },
    seed: { type: 'string', default: '1' },
  },
});
const [kind] = positionals;
const [operationCount, clientCount] = positionals.slice(1).map(Number);
const valueCount = Number(flags.values);
const keyCount = Number(flags.keys ?? (kind === 'kv' ? 10 : 1));
const random = xorshift(Number(flags.seed));
const below = (limit) => Math.floor(random() * limit);

const history = [];
const registers = new Map();
const queue = [];
/** Scheduled actions, the latest first. There are at most two per client. */
const agenda = [];
let now = 0;
let invoked = 0;
let lastUniqueValue = 0;
let nextProcess = clientCount;

function schedule(time, action) {
  agenda.splice(agenda.findLastIndex((other) => other.time > time) + 1, 0, { time, action });
}

function drawOperation() {
  const draw = random();
  if (kind === 'queue') {
    return draw < 0.5 ? ['enqueue', ++lastUniqueValue] : ['dequeue', null];
  }
  if (kind === 'register-unique') {
    return draw < 0.5 ? ['read', null] : ['write', ++lastUniqueValue];
  }
  if (draw < 1 / 3) {
    return ['read', null];
  }
  return draw < 2 / 3 ? ['write', below(valueCount)] : ['cas', [below(valueCount), below(valueCount)]];
}

/** Applies an operation to the object, and returns the type and value of its completion. */
function apply(f, key, value) {
  if (f === 'read') {
    return ['ok', registers.get(key) ?? null];
  }
  if (f === 'dequeue') {
    return ['ok', queue.shift() ?? null];
  }
  if (f === 'cas' && registers.get(key) !== value[0]) {
    return ['fail', value];
  }
  if (f === 'enqueue') {
    queue.push(value);
  } else {
    registers.set(key, f === 'cas' ? value[1] : value);
  }
  return ['ok', value];
}

function invoke(client) {
  if (invoked++ >= operationCount) {
    return;
  }
  const key = keyCount > 1 ? below(keyCount) : undefined;
  const [f, argument] = drawOperation();
  const record = (type, value) => history.push({ index: history.length, type, process: client, f, key, value });
  record('invoke', argument);
  const duration = 1 + random() * 10;
  const effectTime = now + random() * duration;
  const crashes = random() < Number(flags.crash);
  let completion = ['info', argument];
  if (!crashes || random() < 0.5) {
    schedule(effectTime, () => {
      completion = apply(f, key, argument);
    });
  }
  schedule(now + duration, () => {
    if (crashes) {
      record('info', argument);
      invoke(nextProcess++);
    } else {
      record(...completion);
      schedule(now + random() * 2, () => invoke(client));
    }
  });
}

function corruptLateRead() {
  const read = history
    .slice(Math.floor(history.length * 0.9))
    .find(({ type, f, value }) => type === 'ok' && (f === 'read' || f === 'dequeue') && value !== null);
  if (read === undefined) {
    return;
  }
  if (kind === 'queue') {
    read.value += 1_000_000;
  } else {
    read.value = kind === 'register-unique' ? 1 : (read.value + 1) % valueCount;
  }
}

for (let client = 0; client < clientCount; client++) {
  schedule(random(), () => invoke(client));
}
while (agenda.length > 0) {
  const { time, action } = agenda.pop();
  now = time;
  action();
}
if (flags.bad) {
  corruptLateRead();
}
process.stdout.write(`${history.map((operation) => JSON.stringify(operation)).join('\n')}\n`);
