// Records the runs in test/controller/stored-runs/ again, each with its own command. Any change of
// timing, such as one more status request, changes their histories. Usage: npm run record-runs
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const program = join(import.meta.dirname, '../dist/cli/main.js');
const storedRuns = join(import.meta.dirname, '../test/controller/stored-runs');

for (const name of readdirSync(storedRuns)) {
  const read = (file) => JSON.parse(readFileSync(join(storedRuns, name, file), 'utf8'));
  const { valid } = read('results.json');
  const args = read('test.json').command.split(' ').slice(1);
  const runsDir = mkdtempSync(join(tmpdir(), 'raft-chaos-record-'));
  const { status, stderr } = spawnSync(process.execPath, [program, ...args, '--runs-dir', runsDir]);

  if (status === (valid ? 0 : 1)) {
    for (const file of ['history.jsonl', 'results.json', 'test.json']) {
      copyFileSync(join(runsDir, 'latest', file), join(storedRuns, name, file));
    }
  } else {
    process.stderr.write(`${name} has another verdict now (status ${status}), and was not recorded:\n${stderr}`);
    process.exitCode = 1;
  }
  rmSync(runsDir, { recursive: true });
}
