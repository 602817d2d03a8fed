/**
 * Benchmarks the list-append checker, including witnesses, against Elle on the same histories.
 *
 *   npm run build && node bench/checker/append.mjs [--large | --json] [--rounds 5]
 *
 * The histories come from generate-append.mjs, and each is checked in a separate process. Elle's
 * figures (commit 0b49a46, Java 17, two cores, 2026-11-23, parsing excluded) were measured
 * elsewhere, on the same histories. Parsing is timed separately. `--large` adds a million
 * transactions, once from an array of operations, and once through `raft-chaos check`, which
 * streams them. That time includes startup, and is shown next to the time for parsing alone.
 */

import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { checkListAppend } from '#dist/checker/index.js';
import { readHistory, streamHistory } from '#dist/history/read-file.js';

const generator = join(import.meta.dirname, 'generate-append.mjs');

const elle = {
  serializable: { first: 12.7, later: 7.2, found: 'valid' },
  snapshot: { first: 13.4, later: 5.1, found: '206 G2-item, 259 G2-item-realtime' },
  million: { first: 94, later: null, found: 'valid; 15.7 GB' },
};

const log = (line) => process.stdout.write(`${line}\n`);
const seconds = (ms) => (ms / 1000).toFixed(2);

/** Measures wall-clock and CPU time, including garbage collection. */
function timed(work) {
  const cpu = process.cpuUsage();
  const start = performance.now();
  const result = work();
  const { user, system } = process.cpuUsage(cpu);
  return { result, wallMs: performance.now() - start, cpuMs: (user + system) / 1000 };
}

/** Builds a cycle of `count` transactions, each of which misses the next one's append. */
function ring(count) {
  return Array.from({ length: count }, (_, i) => {
    const value = (read) => [
      ['append', i, 1],
      ['r', (i + 1) % count, read],
    ];
    const operation = { process: i % 20, f: 'txn' };
    return [
      { ...operation, index: 2 * i, type: 'invoke', value: value(null) },
      { ...operation, index: 2 * i + 1, type: 'ok', value: value([]) },
    ];
  }).flat();
}

/** Consumes a history without retaining it. */
function passOver(path) {
  let count = 0;
  streamHistory(path, 'auto', log, ({ operations }) => {
    for (const _ of operations) {
      count++;
    }
  });
  return count;
}

/** The measurements of one process. */
async function measure({ kind, path, rounds, count }) {
  if (kind === 'reading') {
    return { cpuMs: timed(() => passOver(path)).cpuMs };
  }
  if (kind === 'command') {
    const { runCommandLine } = await import('#dist/cli/program.js');
    const status = await runCommandLine(['check', path]);
    const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
    const cpuMs = (userCPUTime + systemCPUTime) / 1000;
    return { status, wallMs: performance.now(), cpuMs, peakMb: Math.round(maxRSS / 1000) };
  }
  const read = timed(() => (kind === 'ring' ? ring(count) : readHistory(path).operations));
  const checks = [];
  let last;
  for (let round = 0; round < rounds; round++) {
    last = timed(() => checkListAppend(read.result));
    checks.push({ wallMs: last.wallMs, cpuMs: last.cpuMs });
  }
  return { readMs: read.wallMs, checks, ...summary(last.result) };
}

function summary({ valid, reason, stats }) {
  const peakMb = Math.round(process.resourceUsage().maxRSS / 1000);
  return { valid, reason, largest: stats.largestComponent, peakMb };
}

async function inOwnProcess(job) {
  const child = fork(import.meta.filename, ['--child'], {
    execArgv: ['--max-old-space-size=3000'],
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  child.send(job);
  const [measured] = await once(child, 'message');
  await once(child, 'exit');
  return measured;
}

function print(name, { readMs, checks, valid, reason, peakMb, largest }, reference) {
  const [first] = checks;
  const later = checks.slice(1).toSorted((a, b) => a.wallMs - b.wallMs);
  const best = later[0] ?? first;
  log(`\n${name}: ${valid === true ? 'valid' : reason}; largest component ${largest}`);
  log(
    `  reading ${seconds(readMs)} s; first check ${seconds(first.wallMs)} s (CPU ${seconds(first.cpuMs)} s); peak memory ${peakMb} MB`,
  );
  if (later.length > 0) {
    log(`  later checks, the best of ${later.length}: ${seconds(best.wallMs)} s (CPU ${seconds(best.cpuMs)} s)`);
  }
  if (reference === undefined) {
    return;
  }
  const theirs = reference.later ?? reference.first;
  const runs =
    reference.later === null ? `${reference.first} s` : `first ${reference.first} s, later ${reference.later} s`;
  log(
    `  Elle: ${runs} (${reference.found}): ${(theirs / (best.wallMs / 1000)).toFixed(1)} times as long as the best here`,
  );
}

async function main() {
  const { values } = parseArgs({
    options: {
      large: { type: 'boolean', default: false },
      rounds: { type: 'string', default: '5' },
      json: { type: 'boolean', default: false },
    },
  });
  const rounds = Number(values.rounds) + 1;
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-append-'));
  const generated = (name, ...args) => {
    const path = join(directory, name);
    execFileSync('sh', ['-c', `"$@" > "${path}"`, 'sh', process.execPath, generator, ...args], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    return path;
  };

  try {
    const serializable = generated('serializable.jsonl', '100000', '20');
    const snapshot = generated('snapshot.jsonl', '100000', '20', '--isolation', 'snapshot');
    const measured = {
      serializable: await inOwnProcess({ path: serializable, rounds }),
      snapshot: await inOwnProcess({ path: snapshot, rounds }),
    };
    if (values.json) {
      log(JSON.stringify(measured));
      return;
    }

    print('100,000 transactions, serializable', measured.serializable, elle.serializable);
    print('100,000 transactions, snapshot isolation', measured.snapshot, elle.snapshot);
    print('10,000 transactions in one cycle', await inOwnProcess({ kind: 'ring', count: 10_000, rounds: 3 }));
    if (!values.large) {
      return;
    }

    const million = generated('million.jsonl', '1000000', '20');
    print('1,000,000 transactions, serializable', await inOwnProcess({ path: million, rounds: 2 }), elle.million);
    const reading = await inOwnProcess({ kind: 'reading', path: million });
    const command = await inOwnProcess({ kind: 'command', path: million });
    log(
      `\nraft-chaos check of the same history, end to end: exit status ${command.status} after ${seconds(command.wallMs)} s ` +
        `(CPU ${seconds(command.cpuMs)} s, of which parsing takes ${seconds(reading.cpuMs)} s); peak memory ${command.peakMb} MB`,
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
}

if (process.argv.includes('--child')) {
  const [job] = await once(process, 'message');
  process.send(await measure(job), undefined, {}, () => process.disconnect());
} else {
  await main();
}
