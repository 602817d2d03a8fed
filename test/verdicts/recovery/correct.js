// Styles that look unhealthy, but keep the promise of recovery.
// Each takes the store's handler, and returns the node's.
import { setTimeout as sleep } from 'node:timers/promises';
import { isUp, onFailure, onStall } from './helpers.js';
import { fail } from './rpc.js';

export const correct = {
  // Reconnects after 1 s, after 5 s more, and then every 20 s.
  'slow-back-off'(db) {
    let connected = true;
    const retry = (ms) =>
      setTimeout(async () => {
        connected = await isUp(db);
        if (!connected) {
          retry(Math.min(ms * 5, 20_000));
        }
      }, ms).unref();
    const forward = onFailure(db, () => {
      if (connected) {
        retry(1000);
      }
      connected = false;
    });
    return (call) => (connected ? forward(call) : fail('not connected'));
  },

  // Each operation has a breaker. It opens for 8 s, and then admits more and more calls for 8 s.
  'circuit-breaker'(db) {
    const openedAt = {};
    const forward = onFailure(db, ({ op }) => (openedAt[op] = performance.now()));
    return (call) => {
      const admitted = (performance.now() - (openedAt[call.op] ?? -Infinity) - 8000) / 8000;
      return Math.random() < admitted ? forward(call) : fail('the circuit is open', 503);
    };
  },

  // Slow optimistic transactions: one aborts if another has written any of its keys meanwhile.
  'many-conflicts'(db) {
    const writtenAt = {};
    let clock = 0;
    return async (call) => {
      const [steps] = call.args,
        began = clock;
      await sleep(250);
      if (steps.some(([, key]) => writtenAt[key] > began)) {
        fail('conflict', 409);
      }
      for (const [f, key] of steps) {
        if (f === 'append') {
          writtenAt[key] = ++clock;
        }
      }
      return db(call);
    };
  },

  // Always sheds a quarter of the calls, with an error that the system declares.
  'declared-shedding': (db) => (call) => (Math.random() < 0.25 ? fail('over quota') : db(call)),

  // Live events are published 2 s late. A stall ends all watches, which hear of it after 8 s.
  'late-watches'(db) {
    const watches = new Map();
    let published = 0;
    onStall(() => {
      for (const watch of watches.values()) {
        watch.endedAt ??= performance.now();
      }
    });
    return async (call) => {
      if (call.op === 'changes') {
        const watch = watches.get(call.session);
        if (!watch || performance.now() - watch.endedAt > 8000) {
          fail('the watch was cancelled', 503);
        }
        return db({ ...call, args: [...call.args, watch.endedAt ? 0 : Math.max(watch.backlogEnd, published)] });
      }
      const result = await db(call);
      if (call.op === 'head') {
        watches.set(call.session, { backlogEnd: result });
      } else {
        setTimeout(() => (published = Math.max(published, result.revision)), 2000);
      }
      return result;
    };
  },

  // Serves for 20 s after SIGTERM, so that load balancers can notice, and then exits.
  'slow-shutdown': (db) => Object.assign((call) => db(call), { drain: () => sleep(20_000) }),
};
