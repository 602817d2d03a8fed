// Runs simulations from the build, one after another, with real time, randomness and I/O trapped
// while a simulation is driven. The argument is a JSON list of
// `{ seed, nemeses, timeLimitMs, leak }`. For each run, a JSON line has the SHA-256 of its history
// and the names of what was caught, even if the trap's error was swallowed. `leak` names a real API
// that a node calls when it restarts.
import crypto from 'node:crypto';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';

const dist = new URL('../../dist/', import.meta.url);
const { resolveSpec } = await import(new URL('controller/spec/resolve.js', dist));
const { loadCode } = await import(new URL('controller/spec/user-module.js', dist));
const { parseNemesis } = await import(new URL('nemesis/spec.js', dist));
const { simulateRun } = await import(new URL('controller/simulation.js', dist));

/** The checkers run after the simulation and may read the real clock. */
let isDriven = false;
const caught = new Set();
const trapped = new Map();

function trap(owner, ...names) {
  for (const name of names) {
    const real = owner[name];
    const value = (...args) => {
      if (!isDriven) {
        return real.apply(owner, args);
      }
      caught.add(name);
      throw new Error(`${name} is trapped`);
    };
    Object.defineProperty(owner, name, { value, configurable: true, writable: true });
    trapped.set(name, () => owner[name]());
  }
}

trap(Date, 'now');
trap(Math, 'random');
trap(performance, 'now');
trapped.set('now', () => Date.now());
trap(process, 'hrtime', 'nextTick');
trap(globalThis, 'setTimeout', 'setInterval', 'queueMicrotask', 'fetch');
trap(crypto, 'randomBytes', 'randomUUID', 'randomInt');
trap(globalThis.crypto, 'getRandomValues', 'randomUUID');
trap(fs, 'openSync', 'writeSync', 'readFileSync', 'writeFileSync', 'mkdirSync', 'open', 'readFile', 'writeFile');
trap(fs.promises, 'open', 'writeFile');
trap(net, 'connect', 'createServer', 'createConnection');
globalThis.Date = new Proxy(Date, {
  apply: () => new Date(),
  construct: (target, args) => {
    if (args.length === 0 && isDriven) {
      caught.add('Date');
    }
    return new target(...args);
  },
});
trapped.set('Date', () => new Date());
syncBuiltinESMExports();

/**
 * Injects a leak into a restarting node. It must be detected even if nobody reads the node's log.
 */
function plant(cluster, leak) {
  const restart = cluster.restart.bind(cluster);
  cluster.restart = async (node) => {
    try {
      trapped.get(leak)();
    } catch {
      // The error would otherwise be reported as a node crash.
    }
    return restart(node);
  };
}

for (const { seed, nemeses, timeLimitMs, leak } of JSON.parse(process.argv[2])) {
  const code = await loadCode({ nemeses: nemeses.map(parseNemesis) });
  const options = resolveSpec({ backend: 'sim', ...code, timeLimitMs }, seed);
  caught.clear();
  isDriven = true;
  const { historySha256 } = await simulateRun(options, {
    prepare: (cluster) => {
      const drive = cluster.drive.bind(cluster);
      cluster.drive = (scenario) =>
        drive(scenario).finally(() => {
          isDriven = false;
        });
      if (leak !== undefined) {
        plant(cluster, leak);
      }
    },
  });
  process.stdout.write(`${JSON.stringify({ historySha256, caught: [...caught] })}\n`);
}
