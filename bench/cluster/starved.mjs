/**
 * Runs tests in Docker on an overloaded machine, which must not cause false positives.
 *
 *   npm run build
 *   node bench/cluster/starved.mjs [--runs 20] [--time-limit 30] [--busy 40] [--writers 2] [--sessions 40] [--pause 0]
 *   node bench/cluster/starved.mjs --runs 10 --bug lost-ack
 *
 * Without a bug, no run may be invalid, at least half must be valid, and each unknown one must blame the machine. With a
 * bug, every run must be invalid. The load lasts only while a run does; `--pause` is the delay between two runs in
 * seconds. Arguments after `--` are passed to `raft-chaos run`. The exit status is 0 if all of this holds, else 1.
 */
import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { startLoad } from './machine-load.mjs';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: 'string', default: '20' },
    'time-limit': { type: 'string', default: '30' },
    busy: { type: 'string', default: '40' },
    writers: { type: 'string', default: '2' },
    sessions: { type: 'string', default: '40' },
    pause: { type: 'string', default: '0' },
    bug: { type: 'string' },
  },
});
const project = join(import.meta.dirname, '../..');
const runsDirectory = join(project, 'runs/starved');
const bug = values.bug === undefined ? [] : ['--bug', values.bug];
const verdicts = { valid: 0, invalid: 0, unknown: 0, failed: 0 };
let unexplained = 0;
let stopLoad = () => undefined;
let running = null;
let isStopping = false;

// An interrupted run removes its containers before it exits, and is checked like the others.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    isStopping = true;
    stopLoad();
    running?.kill('SIGINT');
  });
}

mkdirSync(runsDirectory, { recursive: true });
// Images are built before the load begins.
await raftChaos('--time-limit', '1', '--nemesis', 'none');
for (let run = 1; run <= Number(values.runs) && !isStopping; run++) {
  if (run > 1) await sleep(Number(values.pause) * 1000);
  const startedMs = performance.now();
  stopLoad = startLoad({
    busy: Number(values.busy),
    writers: Number(values.writers),
    sessions: Number(values.sessions),
  });
  const { status, document, errors } = await raftChaos(
    '--time-limit',
    values['time-limit'],
    ...bug,
    ...positionals,
  ).finally(stopLoad);
  const verdict = { 0: 'valid', 1: 'invalid', 2: 'unknown' }[status] ?? 'failed';
  verdicts[verdict]++;
  const summary = document?.summary ?? errors.trim().split('\n').slice(-3).join(' ');
  if (verdict === 'unknown' && !/machine was too busy|overloaded host/.test(summary)) unexplained++;
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  print(`${String(run).padStart(3)}  ${verdict.padEnd(7)}  ${seconds} s  ${summary}\n     ${document?.folder ?? ''}`);
}

const inWords = Object.entries(verdicts).map(([verdict, count]) => `${count} ${verdict}`);
print(`${inWords.join(', ')}; ${unexplained} unknown that do not blame the machine`);
const total = Number(values.runs);
const isAsItShouldBe =
  values.bug === undefined
    ? verdicts.invalid + verdicts.failed + unexplained === 0 && verdicts.valid >= total / 2
    : verdicts.invalid === total;
process.exitCode = isAsItShouldBe ? 0 : 1;

async function raftChaos(...options) {
  const fixed = ['run', '--backend', 'docker', '--json', '--runs-dir', runsDirectory];
  const command = [join(project, 'dist/cli/main.js'), ...fixed, ...options];
  // Use a separate process group, so that Ctrl-C reaches it only once, through the handler above.
  running = spawn(process.execPath, command, { detached: true });
  let [output, errors] = ['', ''];
  running.stdout.on('data', (text) => (output += text));
  running.stderr.on('data', (text) => (errors += text));
  const status = await new Promise((resolve) => running.once('close', resolve));
  return { status, errors, document: output.trim() === '' ? null : JSON.parse(output) };
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
