/**
 * Checks that the library's live memory reaches a plateau within the bound of
 * docs/raft/operations.md ("Memory"). Each scenario has three processes under steady writes, and
 * all run at once.
 *
 *   node bench/raft/soak.mjs [--seconds 300] [--checkout FOLDER] [SCENARIO...]
 *
 * `--checkout` names another built checkout. The exit code is 1 if a scenario fails.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

const MiB = 2 ** 20;
const load = { messageBytes: 64 * 1024, batch: 4, intervalMs: 80 };
const bytesPerSecond = (load.messageBytes * load.batch * 1000) / load.intervalMs;
const compaction = { snapshotEvery: 1000, snapshotBytes: 4 * MiB, keptEntries: 100, keptBytes: MiB };

// The backlog is that of a slow `apply`, or the writes until a leader with a hung disk hands over.
const backlogBytes = Math.max(16 * MiB, 8 * bytesPerSecond);
const logBytes = compaction.keptBytes + compaction.snapshotBytes + backlogBytes;
const boundBytes =
  2 * (logBytes + load.batch * load.messageBytes + 2 * 32 * MiB) + (logBytes / load.messageBytes) * 2048;
/** The second half's peak may exceed the first's by the two log files that a leader reads. */
const toleranceBytes = 16 * MiB;

/** At first n1 is the leader. The client is on n2. `isActive` checks the victim's last sample. */
const scenarios = {
  'dead-follower': { victim: 'n3', fault: 'kill', isActive: (sample) => sample === undefined },
  'slow-follower': { victim: 'n3', fault: 'slowDown', isActive: ({ notices }) => notices.includes('slow-apply') },
  'hung-disk': { victim: 'n1', fault: 'hangDisk', isActive: ({ notices }) => notices.includes('hanging-disk') },
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '300' },
    checkout: { type: 'string', default: join(import.meta.dirname, '../..') },
  },
});
const seconds = Number(values.seconds);
const names = positionals.length > 0 ? [...new Set(positionals)] : Object.keys(scenarios);
if (!(seconds >= 40) || !names.every((name) => Object.hasOwn(scenarios, name))) {
  process.stderr.write(`--seconds must be at least 40, and the scenarios are ${Object.keys(scenarios).join(', ')}.\n`);
  process.exit(2);
}

const home = mkdtempSync(join(tmpdir(), 'raft-soak-'));
const children = [];
process.on('SIGINT', () => process.exit(130));
process.on('exit', () => {
  for (const child of children) {
    child.kill('SIGKILL');
  }
  rmSync(home, { recursive: true, force: true, maxRetries: 5 });
});

async function freeAddresses(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => /** @type {import('node:net').AddressInfo} */ (server.address()).port);
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return addresses;
}

async function startNode(scenario, self, peers) {
  const config = { self, peers, path: join(home, scenario, self), compaction };
  const settings = JSON.stringify({ checkout: resolve(values.checkout), config, load });
  const child = fork(join(import.meta.dirname, 'soak-node.mjs'), [settings], { execArgv: ['--expose-gc'] });
  children.push(child);
  child.on('exit', (code, signal) => {
    if (!child.killed) {
      throw new Error(`${scenario}: ${self} exited with ${signal ?? code}`);
    }
  });
  const [baselineBytes] = await once(child, 'message');
  const call = async (command) => {
    child.send(command);
    return (await once(child, 'message'))[0];
  };
  return { self, child, call, baselineBytes, samples: [] };
}

async function soak(name, addresses) {
  const [n1, n2, n3] = addresses;
  const { victim, fault, isActive } = scenarios[name];
  const peers = { n1, n2, n3 };
  const nodes = await Promise.all(Object.keys(peers).map((self) => startNode(name, self, peers)));
  const [leader, client] = nodes;
  const target = nodes.find(({ self }) => self === victim);
  await leader.call('lead');
  await (fault === 'kill' ? target.child.kill('SIGKILL') : target.call(fault));
  await client.call('write');

  const live = nodes.filter(({ child }) => !child.killed);
  const endMs = performance.now() + 1000 * seconds;
  while (performance.now() < endMs) {
    await sleep(2000);
    await Promise.all(live.map(async ({ samples, call }) => samples.push(await call('sample'))));
  }

  const problems = live.flatMap((node) => checkMemory(name, node));
  const [early, late] = halves(client.samples).map((half) => half.at(-1).writtenBytes);
  if (late - early < (bytesPerSecond * seconds) / 4) {
    problems.push('the second half had less than half of its writes, so a plateau would prove nothing');
  }
  if (!isActive(target.samples.at(-1))) {
    problems.push('the fault had no effect');
  }
  process.stdout.write(
    `${name}: ${format(late)} written: ${problems.length === 0 ? 'ok' : `FAILED: ${problems.join('; ')}`}\n`,
  );
  return problems.length === 0;
}

/** Prints a node's peaks above its memory at the start, and returns its problems. */
function checkMemory(name, { self, samples, baselineBytes }) {
  const [early, late] = halves(samples).map((half) =>
    Math.max(...half.map(({ liveBytes }) => liveBytes - baselineBytes)),
  );
  process.stdout.write(
    `${name}: ${self} (${samples.at(-1).role}) peaks at ${format(early)}, and then at ${format(late)}\n`,
  );
  return [
    ...(late > early + toleranceBytes ? [`${self} reaches no plateau`] : []),
    ...(Math.max(early, late) > boundBytes ? [`${self} exceeds the bound`] : []),
  ];
}

function halves(samples) {
  const middle = Math.floor(samples.length / 2);
  return [samples.slice(0, middle), samples.slice(middle)];
}

function format(bytes) {
  return `${Math.round(bytes / MiB)} MiB`;
}

process.stdout.write(
  `Writing ${format(bytesPerSecond)}/s for ${seconds} s. The bound is ${format(boundBytes)} for each node.\n`,
);
const addresses = await freeAddresses(3 * names.length);
const results = await Promise.all(names.map((name) => soak(name, addresses.splice(0, 3))));
process.exit(results.every(Boolean) ? 0 : 1);
