// Plants realistic mistakes in copies of the compiled Raft library, one at a time, and writes
// docs/mistakes.md: in which run the default swarm finds each, how the verdict begins, and how
// small the run gets. If the default swarm does not find one, a swarm with harsher faults looks for
// it. With names, only their rows are regenerated. `--from NAME` resumes where an earlier
// invocation stopped. `--keep-shrunk` does not shrink, which takes most of the time, and keeps that
// column of the page. Needs `npm run build`; exits with 1 if neither swarm finds one.
//
//   node scripts/mutants/mistakes.mjs [--runs 300] [--control 100] [--shrink 2m] [--keep-shrunk] [--seed 1] [--page FILE] [--from NAME] [NAME...]
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { raftStressNemesis } from '../../dist/node/tuning.js';
import { mistakes, plant, root } from './planted.mjs';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: 'string', default: '300' },
    control: { type: 'string', default: '100' },
    shrink: { type: 'string', default: '2m' },
    'keep-shrunk': { type: 'boolean', default: false },
    seed: { type: 'string', default: '1' },
    page: { type: 'string', default: join(root, 'docs/mistakes.md') },
    from: { type: 'string', default: mistakes[0].name },
  },
});
const unknown = [...positionals, values.from].filter((name) => !mistakes.some((mistake) => mistake.name === name));
if (unknown.length > 0) {
  throw new Error(`no such mistake: ${unknown.join(', ')}`);
}
if (Number(values.runs) < 2) {
  throw new Error('--runs must be at least 2, because one run is not a swarm');
}
const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-mistakes-'));
/** The rows of the table by the name of the mistake. */
const rows = new Map(rowsOf(values.page).filter(([name]) => mistakes.some((mistake) => mistake.name === name)));
let missed = 0;
try {
  // Nothing is planted. Any failure here is a false positive.
  const unchanged = swarm(join(root, 'dist'), ['--seeds', values.control, '--shrink', '0']);
  const alarm = unchanged.notValid.find(isInvalid);
  if (alarm !== undefined) {
    throw new Error(`false positive with seed ${alarm.seed}: ${alarm.summary}`);
  }
  print(`unchanged: ${values.control} runs, no alarm`);
  for (const mistake of mistakes.slice(mistakes.findIndex(({ name }) => name === values.from))) {
    if (positionals.length > 0 && !positionals.includes(mistake.name)) {
      continue;
    }
    const dist = plant(mistake, folder);
    const options = ['--seeds', values.runs, '--shrink', values['keep-shrunk'] ? '0' : values.shrink];
    const usual = swarm(dist, options);
    const isHard = !usual.notValid.some(isInvalid);
    const { completed, notValid, shrunk } = isHard ? swarm(dist, [...options, '--nemesis', raftStressNemesis]) : usual;
    const found = notValid.find(isInvalid) ?? null;
    if (found === null) {
      missed++;
    }
    rows.set(
      mistake.name,
      rowOf({
        ...mistake,
        found,
        completed,
        isHard,
        smallest: shrunk?.to ?? shrunk?.from ?? null,
      }),
    );
    writePage();
    print(rows.get(mistake.name));
  }
} finally {
  rmSync(folder, { recursive: true });
}
process.exitCode = missed === 0 ? 0 : 1;

/** Ignores runs with an unknown verdict. Throws if the harness failed. */
function isInvalid({ valid, seed, summary }) {
  if (valid === null) {
    throw new Error(`the run of seed ${seed} failed: ${summary}`);
  }
  return valid === false;
}

function swarm(dist, words) {
  const options = ['run', '--backend', 'sim', '--json', '--seed', values.seed, '--runs-dir', join(folder, 'runs')];
  const answer = answerOf(dist, [...options, ...words]);
  // `--control 1` makes a single run, not a swarm.
  return 'notValid' in answer ? answer : { notValid: answer.valid === true ? [] : [{ valid: null, ...answer }] };
}

function answerOf(dist, words) {
  const { stdout, stderr } = spawnSync(process.execPath, [join(dist, 'cli/main.js'), ...words], {
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  });
  try {
    return JSON.parse(stdout);
  } catch (error) {
    throw new Error(`raft-chaos ${words.join(' ')}: ${stderr.slice(-2000)}`, { cause: error });
  }
}

function numbered(count, noun) {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

function rowOf({ name, what, like, found, completed, isHard, smallest }) {
  const report = like === undefined ? '' : ` ([report](https://github.com/${like.replace('#', '/issues/')}))`;
  const runsNeeded = isHard ? `more than ${values.runs}; ${completed} with harsher faults` : completed;
  const runs = found === null ? 'not found' : runsNeeded;
  const verdict = found === null ? '' : (found.anomalies[0]?.sentence ?? found.summary);
  const [sentence] = verdict
    .replaceAll('|', '\\|')
    .replace(/\s+/g, ' ')
    .split(/(?<=\.) (?=[A-Z])/);
  const earlier = values['keep-shrunk'] ? (rows.get(name)?.split('|').at(-2).trim() ?? '') : '';
  const size =
    smallest === null
      ? earlier
      : `${numbered(smallest.faults, 'fault')}, ${numbered(smallest.operations, 'operation')}`;
  return `| \`${name}\` | ${what}${report} | ${runs} | ${sentence} | ${size} |`;
}

function rowsOf(path) {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
  return lines.flatMap((line) => {
    const [, name] = /^\| `([\w-]+)` \|/.exec(line) ?? [];
    return name === undefined ? [] : [[name, line]];
  });
}

function writePage() {
  const known = mistakes.flatMap(({ name }) => rows.get(name) ?? []);
  writeFileSync(
    values.page,
    `# Mistakes that the swarm finds

Realistic mistakes in the Raft library, most of them known from public reports of other implementations. Each is planted on its own, and then the default swarm
(\`raft-chaos run --backend sim --seeds ${values.runs}\`) searches for it. If that finds nothing, a second swarm injects harsher faults: \`--nemesis ${raftStressNemesis}\`.
\`npm run mutants\` writes this page, and fails if a mistake is not found.

**runs**: the number of runs until the first failure. **shrunk**: the smallest run that still reproduces the failure, after shrinking for at most ${values.shrink}.

| mistake | | runs | verdict | shrunk |
| --- | --- | --- | --- | --- |
${known.join('\n')}
`,
  );
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
