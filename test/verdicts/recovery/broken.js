// Styles that work until a fault, and then stay partly broken. None loses or corrupts data.
// Each takes the store's handler, and returns the node's.
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { every, isUp, onFailure, onStall } from './helpers.js';
import { fail } from './rpc.js';

export const broken = {
  // A pool validates one of its ten connections at a time. Bug: a closed one stays in the pool.
  'dead-pool-slot'(db) {
    const open = Array(10).fill(true);
    let turn = 0;
    every(4000, async () => {
      const slot = turn++ % open.length;
      open[slot] &&= await isUp(db);
    });
    return (call) => (open[Math.floor(Math.random() * open.length)] ? db(call) : fail('connection is closed'));
  },

  // A node that loses the database stops accepting writes. Bug: nothing switches it back.
  'read-only-node'(db) {
    let readOnly = false;
    const forward = onFailure(db, () => (readOnly = true));
    return (call) => (readOnly && call.op === 'append' ? fail('read-only mode', 503) : forward(call));
  },

  // An audit visits the accounts in turn. Bug: if it fails, it ends with an account still locked.
  'frozen-account'(db) {
    const audits = new Map();
    let turn = 0;
    every(500, () => {
      if (audits.size > 0) {
        return;
      }
      const account = `a${(turn++ % 8) + 1}`;
      audits.set(
        account,
        new Promise((unlock) => {
          db({ op: 'balances', args: [] }).then(
            () => unlock(audits.delete(account)),
            () => {},
          );
        }),
      );
    });
    return async (call) => {
      const audit = call.op === 'transfer' && audits.get(call.args[0]);
      if (audit && !(await Promise.race([audit, sleep(100)]))) {
        fail('timed out waiting for the account');
      }
      return db(call);
    };
  },

  // Each node refreshes the route of one partition at a time. Bug: it caches a failed lookup,
  // and refreshes only the routes that it has.
  'negative-route-cache'(db) {
    const routes = new Map();
    let turn = 0;
    every(4000, async () => {
      const key = [...routes.keys()][turn++ % routes.size];
      if (routes.get(key)) {
        routes.set(key, await isUp(db));
      }
    });
    return (call) => {
      if (call.op !== 'append') {
        return db(call);
      }
      const [key] = call.args;
      if (!routes.has(key)) {
        routes.set(key, true);
      }
      return routes.get(key) ? db(call) : fail('no route to the partition');
    };
  },

  // After a failed fetch, a consumer's session suspends a partition. Bug: it never resumes it.
  'suspended-partition'(db) {
    const suspended = new Map();
    return async (call) => {
      if (call.op !== 'poll') {
        return (await isUp(db)) ? db(call) : fail('db is down', 503);
      }
      const cursors = { ...call.args[0] };
      delete cursors[suspended.get(call.session)];
      return db({ ...call, args: [cursors] }).catch(() => {
        if (!suspended.get(call.session)) {
          suspended.set(call.session, Object.keys(cursors)[0]);
        }
        return {};
      });
    };
  },

  // After a stall, live events go out in batches of 50 revisions, to save work; the backlog of a
  // new watch is not batched. Bug: no timer flushes the last, partial batch.
  'unflushed-batch'(db) {
    const backlogEnds = new Map();
    let batch = 1;
    onStall(() => (batch = 50));
    return async (call) => {
      const head = await db({ op: 'head', args: [] });
      if (call.op === 'head') {
        backlogEnds.set(call.session, head);
      }
      if (call.op !== 'changes') {
        return db(call);
      }
      const start = backlogEnds.get(call.session) ?? fail('no such watch');
      return db({ ...call, args: [...call.args, head - ((head - start) % batch)] });
    };
  },

  // Each session is pinned to a lease, which a stall outlasts. Bug: only new sessions get the
  // new lease.
  'stale-sessions'(db) {
    const pinned = new Map();
    let lease = 1;
    onStall(() => lease++);
    return (call) => {
      if (!pinned.has(call.session)) {
        pinned.set(call.session, lease);
      }
      return pinned.get(call.session) === lease ? db(call) : fail('the lease has expired', 503);
    };
  },

  // A watchdog rebuilds the pool after errors, which takes 1.5 s. Bug: it never resets its count.
  'flapping-watchdog'(db) {
    let errors = 0,
      readyAt = 0;
    every(8000, () => {
      if (errors >= 3) {
        readyAt = performance.now() + 1500;
      }
    });
    const forward = onFailure(db, () => errors++);
    return (call) => (performance.now() < readyAt ? fail('the pool is restarting') : forward(call));
  },

  // Writes to several keys need a coordinator. Bug: a crash leaves its lock file behind.
  'stale-lock-file'(db) {
    const file = '/data/coordinator.lock',
      started = !existsSync(file);
    writeFileSync(file, '');
    const handler = (call) => {
      const written = new Set(call.args[0].filter(([f]) => f === 'append').map(([, key]) => key));
      return written.size > 1 && !started ? fail('the coordinator is not running') : db(call);
    };
    return Object.assign(handler, { drain: () => started && rmSync(file) });
  },

  // Reads go through an index. Bug: its rebuild skips the first set, which is never read again.
  async 'unindexed-set'(db) {
    const [skipped] = await db({ op: 'keys', args: [] });
    return (call) => (call.op === 'list' && call.args[0] === skipped ? fail('missing index entry') : db(call));
  },

  // Each reconnection starts a heartbeat. Bug: the old one runs on, and keeps the process alive.
  'leaked-heartbeat'(db) {
    let connected = true,
      timer = setInterval(beat, 1000);
    async function beat() {
      const up = await isUp(db);
      if (up && !connected) {
        timer = setInterval(beat, 1000);
      }
      connected = up;
    }
    return Object.assign((call) => db(call), { drain: () => clearInterval(timer) });
  },

  // SIGTERM waits for calls in flight, and then closes the server. Bug: failed calls still count.
  'endless-drain'(db) {
    let inFlight = 0;
    async function handler(call) {
      inFlight++;
      const result = await db(call);
      inFlight--;
      return result;
    }
    async function drain() {
      while (inFlight > 0) {
        await sleep(100);
      }
    }
    return Object.assign(handler, { drain });
  },
};
