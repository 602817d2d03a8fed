// Measures `check` and `report` on a synthetic run, with the default heap. Needs GNU time.
//
//   node bench/report/long-run.mjs [--json] [HOURS]
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { measureCommand } from '../runner/commands.mjs';
import { tileRun } from './tile-run.mjs';

const { values, positionals } = parseArgs({ options: { json: { type: 'boolean' } }, allowPositionals: true });
const [hours = '8'] = positionals;
const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-bench-'));
try {
  const run = join(folder, 'long');
  const args = 'run --backend sim --nemesis partition --seed 1 --time-limit 60'.split(' ');
  measureCommand([...args, '--runs-dir', folder], folder);
  tileRun(join(folder, 'latest'), run, 3600 * Number(hours));

  const [check, report] = ['check', 'report'].map((command) => measureCommand([command, run], folder));
  const { stats, faults } = JSON.parse(readFileSync(join(run, 'results.json'), 'utf8'));
  const reportMb = statSync(join(run, 'report.html')).size / 1e6;
  const result = { operations: stats.operations, faults: faults.length, check, report, reportMb };
  process.stdout.write(`${JSON.stringify(result, null, values.json ? 0 : 2)}\n`);
} finally {
  rmSync(folder, { recursive: true });
}
