// Runs npm scripts in parallel: `node run-parallel.mjs 'SCRIPT [ARGUMENT...]'...`. The output of
// the first one appears immediately, that of the others when they end. If one fails, the others are
// stopped and the exit status is 1. The last line says which tests were skipped.
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

// Calls are nested, and only the outermost one reports.
if (process.env.RAFT_CHAOS_SKIPPED === undefined) {
  reportSkippedAtExit();
}

const children = process.argv.slice(2).map((script, at) => {
  const [name, ...args] = script.split(' ');
  const child = spawn('npm', ['run', name, '--', ...args], {
    // The script gets its own process group, so that it can be stopped together with everything it
    // has started.
    detached: true,
    stdio: ['ignore', at === 0 ? 'inherit' : 'pipe', at === 0 ? 'inherit' : 'pipe'],
  });
  const printed = [];
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (piece) => printed.push(piece));
  }
  child.on('close', (status) => {
    process.stdout.write(Buffer.concat(printed));
    if (status === 0) {
      return;
    }
    process.exitCode = 1;
    process.stdout.write(`${script} failed\n`);
    stopAll('SIGTERM');
  });
  return child;
});
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => stopAll(signal));
}

/** needs.ts adds a line to the file whenever a test lacks something. */
function reportSkippedAtExit() {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-skipped-'));
  const file = join(folder, 'needs');
  writeFileSync(file, '');
  process.env.RAFT_CHAOS_SKIPPED = file;
  process.on('exit', (status) => {
    const needs = [...new Set(readFileSync(file, 'utf8').split('\n').filter(Boolean))].sort();
    rmSync(folder, { recursive: true });
    if (status !== 0) {
      return;
    }
    const skipped = needs.length === 0 ? '' : ` Skipped the tests that need what is missing here: ${needs.join(', ')}.`;
    process.stdout.write(`Passed.${skipped}\n`);
  });
}

function stopAll(signal) {
  for (const { pid, exitCode, signalCode } of children) {
    if (pid !== undefined && exitCode === null && signalCode === null) {
      process.kill(-pid, signal);
    }
  }
}
