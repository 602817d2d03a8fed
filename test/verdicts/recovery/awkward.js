// Correct services that are slow or refuse requests even without a fault. STYLE selects one.
import { appendFileSync, fsyncSync, ftruncateSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';

/** Thrown only before a request has had any effect. */
class Rejection extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** Opens the node's only state: lists of values by key. It survives kills. */
function openJournal() {
  mkdirSync('/data', { recursive: true });
  const file = openSync('/data/journal', 'a');
  const bytes = readFileSync('/data/journal');
  // A kill may have left half a line.
  ftruncateSync(file, bytes.lastIndexOf('\n') + 1);
  const lines = bytes.toString().split('\n').slice(0, -1);
  const records = lines.map((line) => JSON.parse(line));
  return {
    values: (key) => records.filter((record) => record.key === key).map((record) => record.value),
    append(...added) {
      appendFileSync(file, added.map((record) => `${JSON.stringify(record)}\n`).join(''));
      fsyncSync(file);
      records.push(...added);
    },
  };
}

const between = (low, high) => low + Math.random() * (high - low);

/** Counters behind two connections, which manage about 17 queries a second. */
function smallPool(journal) {
  const waiting = new Set();
  let idle = 2;

  async function acquire() {
    if (idle > 0) {
      idle--;
      return;
    }
    await new Promise((resolve, reject) => {
      waiting.add(resolve);
      setTimeout(() => {
        if (waiting.delete(resolve)) {
          reject(new Rejection(503, 'pool exhausted'));
        }
      }, 200);
    });
  }

  function release() {
    const [next] = waiting;
    if (waiting.delete(next)) {
      next();
    } else {
      idle++;
    }
  }

  async function query(run) {
    await acquire();
    try {
      await sleep(between(60, 180));
      return run();
    } finally {
      release();
    }
  }

  return {
    add: (record) => query(() => journal.append(record)),
    read: ({ key }) => query(() => journal.values(key).reduce((sum, amount) => sum + amount, 0)),
  };
}

/** Ids, of which each node hands out 40 in each fixed window of 5 s. */
function windowQuota(journal) {
  let used = 0;
  setInterval(() => {
    used = 0;
  }, 5000);
  return {
    generate() {
      if (used >= 40) {
        throw new Rejection(429, 'quota exceeded');
      }
      used++;
      const value = journal.values('ids').length;
      journal.append({ key: 'ids', value });
      return `${process.env.NODE_NAME}-${value}`;
    },
  };
}

/** Registers that admit more and more requests, and get faster, in the 8 s after each start. */
function slowWarmUp(journal) {
  const startedAt = performance.now();

  async function admit(run) {
    const coldness = Math.max(0, 1 - (performance.now() - startedAt) / 8000);
    if (Math.random() < 0.9 * coldness) {
      throw new Rejection(503, 'warming up');
    }
    await sleep(5 + 900 * coldness);
    return run();
  }

  return {
    write: (record) => admit(() => journal.append(record)),
    read: ({ key }) => admit(() => journal.values(key).at(-1)),
  };
}

/** Sets whose adds wait, in a buffer of six, for a commit that comes every 1.2 s. */
function groupCommit(journal) {
  const buffer = [];
  setInterval(() => {
    const batch = buffer.splice(0);
    if (batch.length > 0) {
      journal.append(...batch.map(({ record }) => record));
    }
    for (const { resolve } of batch) {
      resolve();
    }
  }, 1200);
  return {
    add(record) {
      if (buffer.length >= 6) {
        throw new Rejection(503, 'write buffer full');
      }
      return new Promise((resolve) => buffer.push({ record, resolve }));
    },
    read: ({ key }) => [...new Set(journal.values(key))],
  };
}

/** Orders that are read-only, and slow to read, during a backup that takes the last 2 s of every 6 s. */
function backupWindow(journal) {
  const startedAt = performance.now();
  const isBackingUp = () => (performance.now() - startedAt) % 6000 >= 4000;
  return {
    order({ key }) {
      if (isBackingUp()) {
        throw new Rejection(503, 'read-only during backup');
      }
      if (!journal.values('orders').includes(key)) {
        journal.append({ key: 'orders', value: key });
      }
    },
    async read({ prefix = '' }) {
      await sleep(isBackingUp() ? between(200, 600) : 5);
      return journal.values('orders').filter((key) => key.startsWith(prefix));
    },
  };
}

/** A bank that holds row locks across a fraud check, which now and then takes over 2 s. */
function heldLocks(journal) {
  const locked = new Set();

  function read() {
    const balances = Object.fromEntries(Array.from({ length: 8 }, (_, index) => [`a${index + 1}`, 100]));
    for (const { from, to, amount } of journal.values('transfers')) {
      balances[from] -= amount;
      balances[to] += amount;
    }
    return balances;
  }

  async function transfer({ from, to, amount }) {
    if (locked.has(from) || locked.has(to)) {
      throw new Rejection(409, 'account locked');
    }
    if (read()[from] < amount) {
      throw new Rejection(402, 'not enough money');
    }
    locked.add(from).add(to);
    try {
      await sleep(Math.random() < 0.08 ? between(2100, 2800) : between(50, 250));
      journal.append({ key: 'transfers', value: { from, to, amount } });
    } finally {
      locked.delete(from);
      locked.delete(to);
    }
  }

  return { read, transfer };
}

const styles = {
  'small-pool': smallPool,
  'window-quota': windowQuota,
  'slow-warm-up': slowWarmUp,
  'group-commit': groupCommit,
  'backup-window': backupWindow,
  'held-locks': heldLocks,
};
const routes = styles[process.env.STYLE](openJournal());

async function handle(request) {
  const route = routes[request.url.slice(1)];
  if (route === undefined) {
    throw new Rejection(404, 'not found');
  }
  let body = '';
  for await (const chunk of request) {
    body += chunk;
  }
  return route(JSON.parse(body));
}

const server = createServer(async (request, response) => {
  response.setHeader('content-type', 'application/json');
  try {
    response.end(JSON.stringify((await handle(request)) ?? null));
  } catch (error) {
    response.statusCode = error.status ?? 500;
    response.end(JSON.stringify(error.message));
  }
});
server.listen(process.env.PORT);
process.on('SIGTERM', () => {
  server.close(() => process.exit(0));
  setInterval(() => server.closeIdleConnections(), 100);
});
