// Measures the CPU time, of all threads and child processes, from the start of a failing swarm to its 41st shrink trial. Alternates between this
// build and another built checkout, and exits with 1 if the median ratio is above 0.75. Needs Linux and `npm run build`.
//
//   node bench/sim/first-find.mjs OTHER_CHECKOUT [--pairs 5] [-- OPTIONS_OF_RUN, with absolute paths]
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { edit, root } from './planted.mjs';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { pairs: { type: 'string', default: '5' } },
});
const [other, ...words] = positionals;
if (other === undefined) throw new Error('name a built checkout to compare with');
/** The swarm's draws are fixed by these options, so that both builds find the failure in the same runs. */
const defaultWords =
  '--bug stale-read --workload register --nemesis partition --nodes 3 --time-limit 10 --rate 30'.split(' ');
const [trials, maxRatio] = [41, 0.75];
const ticksPerSecond = Number(execFileSync('getconf', ['CLK_TCK']));
const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-first-find-'));
try {
  const builds = [instrument(resolve(other), 'other'), instrument(root, 'this')];
  const ratios = [];
  for (let pair = 0; pair < Number(values.pairs); pair++) {
    const seconds = [];
    for (const index of pair % 2 === 0 ? [0, 1] : [1, 0]) seconds[index] = await measure(builds[index]);
    ratios.push(seconds[1] / seconds[0]);
    print(`other ${seconds[0]} s, this ${seconds[1]} s: ${ratios.at(-1).toFixed(2)}`);
  }
  const median = ratios.toSorted((a, b) => a - b)[ratios.length >> 1];
  print(`median ratio ${median.toFixed(2)}, target at most ${maxRatio}`);
  process.exitCode = median <= maxRatio ? 0 : 1;
} finally {
  rmSync(folder, { recursive: true });
}

/** Copies a build, and makes it announce the start of that trial. Returns its program. */
function instrument(checkout, name) {
  const copy = join(folder, name);
  for (const part of ['dist', 'package.json']) cpSync(join(checkout, part), join(copy, part), { recursive: true });
  symlinkSync(join(checkout, 'node_modules'), join(copy, 'node_modules'));
  const path = join(copy, 'dist/controller/shrink/shrink.js');
  // The counter had another name at ced86bff.
  const counter = readFileSync(path, 'utf8').includes('#tried++') ? 'this.#tried' : 'this.#attempts';
  edit(path, { from: `${counter}++;`, to: `if (++${counter} === ${trials}) console.log('\\nmeasure now');` });
  return join(copy, 'dist/cli/main.js');
}

async function measure(program) {
  const swarm = ['run', '--backend', 'sim', '--seeds', '300', '--seed', '1', '--shrink', '10m'];
  const args = [program, ...swarm, ...(words.length > 0 ? words : defaultWords)];
  const child = spawn(process.execPath, args, { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] });
  const closed = once(child, 'close');
  let output = '';
  child.stderr.on('data', (chunk) => (output += chunk));
  for await (const line of createInterface(child.stdout)) {
    if (line !== 'measure now') continue;
    const processes = processTree(child.pid);
    for (const { pid } of processes) process.kill(pid, 'SIGKILL');
    await closed;
    print(/^.*shrinking .*?:/m.exec(output)?.[0]);
    return processes.reduce((sum, { ticks }) => sum + ticks, 0) / ticksPerSecond;
  }
  throw new Error(`${program} ended before trial ${trials}:\n${output}`);
}

/** A process and its descendants. The CPU time of each includes that of its children that have ended. */
function processTree(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ');
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
  const children = readdirSync(`/proc/${pid}/task`).flatMap(
    (thread) => readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8').match(/\d+/g) ?? [],
  );
  return [{ pid, ticks }, ...children.flatMap((each) => processTree(Number(each)))];
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
