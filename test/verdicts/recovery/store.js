// A correct store for all workloads, with a journal that survives kills.
import { randomUUID } from 'node:crypto';
import { appendFileSync, readFileSync } from 'node:fs';

const file = '/data/journal';
const values = {},
  lists = {},
  revisions = [],
  present = new Set();
const balances = Object.fromEntries(Array.from({ length: 8 }, (_, i) => [`a${i + 1}`, 1000]));
const list = (key) => (lists[key] ??= []);

const commands = {
  write(key, value) {
    values[key] = value;
  },
  increment(key, amount) {
    values[key] = (values[key] ?? 0) + amount;
  },
  cas(key, from, to) {
    if (values[key] !== from) {
      return false;
    }
    values[key] = to;
    return true;
  },
  take: (item) => values[item] > 0 && values[item]-- > 0,
  append: (key, value) => list(key).push(value) - 1,
  transfer(from, to, amount) {
    balances[from] -= amount;
    balances[to] += amount;
  },
  transact: (steps) =>
    steps.map(([f, key, value]) => {
      if (f === 'append') {
        list(key).push(value);
      }
      return [f, key, f === 'r' ? [...list(key)] : value];
    }),
  update(changes) {
    const changed = Object.entries(changes).filter(([k, v]) => (v === null ? present.delete(k) : present.add(k)));
    if (changed.length > 0) {
      revisions.push(changed.map((change) => [revisions.length + 1, ...change]));
    }
    return { revision: revisions.length, deleted: changed.filter(([, v]) => v === null).map(([key]) => key) };
  },
};

const queries = {
  ping: () => true,
  generate: () => randomUUID(),
  read: (key) => values[key],
  list,
  keys: () => Object.keys(lists),
  balances: () => ({ ...balances }),
  poll: (cursors) =>
    Object.fromEntries(
      Object.entries(cursors).map(([key, from]) => [
        key,
        list(key)
          .slice(from)
          .map((value, i) => [from + i, value]),
      ]),
    ),
  head: () => revisions.length,
  changes: (from, prefix, end = revisions.length) => ({
    events: revisions
      .slice(from - 1, end)
      .flat()
      .filter(([, key]) => key.startsWith(prefix)),
    end,
  }),
};

/** Replays the journal, and returns the store's handler. */
export function openStore() {
  appendFileSync(file, '');
  for (const line of readFileSync(file, 'utf8').split('\n').slice(0, -1)) {
    const [op, args] = JSON.parse(line);
    commands[op](...args);
  }
  return async ({ op, args }) => {
    if (op in queries) {
      return queries[op](...args);
    }
    appendFileSync(file, `${JSON.stringify([op, args])}\n`);
    return commands[op](...args);
  };
}
