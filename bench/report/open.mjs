/**
 * Benchmarks how long Chromium takes to open the report of a long history, with and without the
 * page's scripts.
 *
 *   npm run build && node bench/report/open.mjs [--rounds 3] [--json] [OPERATIONS]
 *
 * The two take turns, each in a new browser, and a figure is the median of the rounds.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { withPage } from '../../scripts/docs/browser.mjs';
import { median } from '../raft/machine.mjs';
import { output, root } from '../runner/commands.mjs';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '3' }, json: { type: 'boolean', default: false } },
});
const [operations = '500000'] = positionals;

const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-bench-'));
try {
  const [history, report] = ['history.jsonl', 'report.html'].map((name) => join(folder, name));
  writeFileSync(history, generateHistory());
  output(process.execPath, ['dist/cli/main.js', 'check', history, '--model', 'cas-register', '--report', report]);

  const turns = [];
  for (let round = 0; round < Number(values.rounds); round++) {
    turns.push([await msToOpen(report, true), await msToOpen(report, false)]);
  }
  const [oursMs, peerMs] = [0, 1].map((side) => Math.round(median(turns.map((turn) => turn[side]))));
  const { size: bytes } = statSync(report);
  const summary = `${bytes} bytes open in ${oursMs} ms, and without scripts in ${peerMs} ms`;
  process.stdout.write(`${values.json ? JSON.stringify({ oursMs, peerMs, bytes }) : summary}\n`);
} finally {
  rmSync(folder, { recursive: true });
}

function generateHistory() {
  const args = [join(root, 'bench/checker/generate.mjs'), 'kv', operations, '10', '--keys', '100'];
  const lines = execFileSync(process.execPath, args, { encoding: 'utf8', maxBuffer: 1 << 28 }).trim();
  // Without times, the report would have no timeline and no charts.
  const timed = (line, index) => `${JSON.stringify({ ...JSON.parse(line), time: index * 1e6 })}\n`;
  return lines.split('\n').map(timed).join('');
}

function msToOpen(path, javaScriptEnabled) {
  return withPage({ javaScriptEnabled }, async (page) => {
    // A screenshot waits for a frame, even without scripts. The first one waits for the browser.
    const draw = () => page.screenshot({ clip: { x: 0, y: 0, width: 1, height: 1 } });
    await draw();

    const startMs = performance.now();
    await page.goto(pathToFileURL(path).href);
    if (javaScriptEnabled) {
      await page.waitForFunction(
        "document.querySelector('body:not([aria-busy]) #operations output:not(:empty)') !== null",
      );
    }
    await draw();
    return performance.now() - startMs;
  });
}
