// Measures what a whole simulated run costs at each of the given time limits. Needs GNU time.
//
//   node bench/simulator/long-runs.mjs [--json] SECONDS...
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { measureCommand, output } from '../runner/commands.mjs';

const { values, positionals } = parseArgs({ options: { json: { type: 'boolean' } }, allowPositionals: true });
if (positionals.length === 0) {
  throw new Error('give the time limits in seconds, such as: 150 1200');
}
const runs = positionals.map((seconds) => measure(Number(seconds)));
process.stdout.write(`${JSON.stringify(runs, null, values.json ? 0 : 2)}\n`);

/** Throws unless the run is valid and has its full length, because a shorter one would look cheap. */
function measure(seconds) {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-bench-'));
  try {
    const args = `run --backend sim --nemesis partition --seed 1 --time-limit ${seconds}`.split(' ');
    const usage = measureCommand([...args, '--runs-dir', folder], folder);
    const endS = JSON.parse(output('tail', ['-1', join(folder, 'latest/history.jsonl')])).time / 1e9;
    if (endS < seconds) {
      throw new Error(`the run of ${seconds} s ended after ${Math.round(endS)} s; free some memory or disk space`);
    }

    return {
      seconds,
      ...usage,
      diskMb: Number.parseInt(output('du', ['-sb', folder]), 10) / 1e6,
      reportMb: statSync(join(folder, 'latest/report.html')).size / 1e6,
    };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
