// Executes one trial, and sends its result to the parent. See trial.mjs.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const verdicts = { true: 'valid', false: 'invalid', unknown: 'unknown', null: 'error' };
const ticksPerSecond = 100;

const { dist, options, budgetS } = JSON.parse(process.argv[2]);
const { runChaos } = await import(pathToFileURL(join(dist, 'index.js')).href);
const { wasAborted } = await import(pathToFileURL(join(dist, 'runner/many/verdict.js')).href);
const result = await (budgetS === undefined ? runOnce() : runSwarm()).catch((error) => ({
  verdict: 'error',
  summary: error.message,
}));
process.send({ seed: options.seed, ...result }, undefined, {}, () => process.disconnect());

async function runOnce() {
  const { valid, summary, details } = await runChaos(options);
  return describe({ ...details, valid, summary });
}

async function runSwarm() {
  const budget = new AbortController();
  let spent;
  let firstFailure = null;
  const onProgress = ({ type, counts, record }) => {
    // One more run may have started before the swarm notices the signal. It does not count.
    if (type !== 'record' || budget.signal.aborted || firstFailure !== null) {
      return;
    }
    spent = {
      runs: counts.valid + counts.invalid + counts.inconclusive,
      unknown: counts.inconclusive,
      cpuS: cpuSecondsOf(process.pid),
    };
    if (record.valid === false || wasAborted(record)) {
      firstFailure = record;
    } else if (spent.cpuS >= budgetS) {
      budget.abort();
    }
  };
  const { details } = await runChaos({ ...options, onProgress, signal: budget.signal });

  if (firstFailure === null) {
    const { unknownReason } = details.summary.tests[0];
    return { ...spent, verdict: unknownReason === null ? 'valid' : 'unknown', summary: unknownReason };
  }
  const anomalies = firstFailure.anomalies.map((kind) => ({ kind }));
  const run = { ...firstFailure, anomalies, valid: firstFailure.valid === false ? false : null };
  return { ...spent, ...describe(run), command: firstFailure.command };
}

function describe({ valid, seed, anomalies, scenario, cause, summary }) {
  return { verdict: verdicts[valid], seed, anomaly: anomalies?.[0]?.kind, scenario, cause, summary };
}

/** Returns the CPU time of a process and of all its descendants, also those that have ended. */
function cpuSecondsOf(rootPid) {
  const processes = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap(readProcess);
  const ticksOf = ({ pid, ticks }) =>
    processes.filter(({ parent }) => parent === pid).reduce((sum, child) => sum + ticksOf(child), ticks);
  return ticksOf(processes.find(({ pid }) => pid === rootPid)) / ticksPerSecond;
}

/** The manual page proc_pid_stat(5) lists the fields. */
function readProcess(pid) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = stat.split(') ').at(-1).split(' ').map(Number);
    return { pid: Number(pid), parent: fields[1], ticks: fields.slice(11, 15).reduce((a, b) => a + b) };
  } catch {
    // The process has just ended.
    return [];
  }
}
