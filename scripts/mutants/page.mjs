// Writes docs/mistakes.md. What was not measured again stays as it is on the page.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { mistakes } from './planted.mjs';

const introduction = `# Mistakes that the swarm finds

How soon does the default swarm (\`raft-chaos run --backend sim --seeds 1000\`) find a mistake in the Raft library? \`npm run mutants\` measures it and writes this page.

A mutant is **found** if a run fails with that mutant alone, and the same seed is valid without it. A run fails if it is invalid, ends with an error instead of a verdict,
or loops endlessly. An unknown verdict is no find, and neither is a run that was stopped for being too slow. **Reached** counts the runs that executed the changed code,
whether or not it behaved differently. **Events** and **CPU s** are the simulated events and the CPU seconds until the first find, with one figure for each swarm.
A run that starts within the CPU budget is finished, and counts.

The figures approximate a separate swarm for each mutant, which would take hours:

- All mutants are switches in one build. Each has the first two runs that reach it to itself. After that, those that do not overlap share runs, and each is charged
  the whole cost of the run. A failure is attributed by replaying its seed with fewer mutants. Those replays and the start of a process are not charged.
- A mutant can mask another, for example by disabling snapshots, or shift a run so that a failure does not recur alone. So those that change at least half of their own
  histories are kept apart from the rest, in groups that are drawn anew for each seed. Sharing can still delay or lose a find, but it cannot invent one.
  To measure a mutant alone, name it: \`npm run mutants -- votes-twice\`.
`;

const handWrittenText = `Realistic mistakes, most of them known from public reports of other implementations. The command fails if a swarm misses one, with three exceptions.
Only some swarms find \`slow-leader-takes-all\` and \`stop-picks-longest-log\` within the budget. None has found \`configurations-compared-by-index\`, which only a test in \`test/raft/members.test.ts\` covers.
`;

const subjectsText = `These subjects use only the documented fields of a system, and get only default commands, so their figures show what users get.
\`npm run mutants -- --subject NAME\` measures one of [them](../scripts/mutants/subjects). The mistake \`none\` is the control, and must be valid.

- A Node.js program gets a swarm for each mistake, on one core, until a run is invalid or the CPU budget is spent. The start of the swarm's processes is charged too.
  The run counts as invalid only if it is valid without the mistake.
- Any other program gets a plain \`raft-chaos run\` in Docker, and one with a second seed unless the first is invalid.
`;

const swarmColumns = ['', 'reached', 'found', 'events', 'CPU s', 'anomaly (scenario)'];
const subjectColumns = ['mistake', 'traces', '', 'verdict', 'anomaly (scenario)', 'cause'];

/** The page has its sections in this order. Those of the subjects follow. */
const headings = {
  handWritten: '## Hand-written mistakes',
  mechanical: '## Mechanical mutants',
  singleRuns: '## Single runs',
  subjects: '## Other systems',
};

export function writeMistakes(path, results) {
  updateSection(path, headings.handWritten, (old) => {
    const keys = mistakes.map(({ name }) => [`\`${name}\``]);
    return `${handWrittenText}\n${tableOf(['mistake', ...swarmColumns], mergeRows(keys, results.map(rowOf), old))}`;
  });
}

export function writeMechanical(path, results, { sample, total, firstSeeds, cpuS, groups }) {
  const found = firstSeeds.map((_, index) => results.filter(({ tallies }) => tallies[index].finds.length > 0).length);
  const unreached = results.filter(({ tallies }) => tallies.every(({ reached }) => reached === 0)).length;
  const section = `Sample ${sample}: ${results.length} of the ${total} mutants that [Stryker](https://stryker-mutator.io) makes of the compiled library, to which the line numbers refer.
Left out are only message texts (strings with a word next to a space), and the two files for TLS certificates and the real machine's ports. Many of the rest are harmless.

Found in ${cpuS} CPU seconds each: **${found.join(', ')}** (first seeds: ${firstSeeds.join(', ')}; groups: ${groups}). Never reached: ${unreached}.

${tableOf(['mutant', ...swarmColumns], results.map(rowOf).sort())}`;
  updateSection(path, headings.mechanical, () => section);
}

export function writeSingleRuns(path, results, { sample, size, seed }) {
  const cellOf = (trial) => [trial?.verdict, trial?.anomaly].filter(Boolean).join(': ');
  const rows = results.map(({ name, sim, docker }) => lineOf([`\`${name}\``, cellOf(sim), cellOf(docker)]));
  const section = `Swarms found ${results.length} of the ${size} mechanical mutants of sample ${sample}. Each of those got one \`raft-chaos run --nemesis partition --seed ${seed}\`, which is valid without a mutant.
${summarizeSingleRuns(results)}

${tableOf(['mutant', 'simulator', 'Docker'], rows)}`;
  updateSection(path, headings.singleRuns, () => section);
}

/** Errors are counted separately, because the machine may have caused them. */
export function summarizeSingleRuns(results) {
  const tally = (rows, backend) => {
    const count = (verdict) => rows.filter((row) => row[backend].verdict === verdict).length;
    return `${count('invalid')} of ${rows.length} (errors instead of a verdict: ${count('error')})`;
  };
  const both = results.filter(({ docker }) => docker !== undefined);
  const comparison = ` In Docker: ${tally(both, 'docker')}. The same mutants in the simulator: ${tally(both, 'sim')}.`;
  return `Invalid in the simulator: ${tally(results, 'sim')}.${both.length > 0 ? comparison : ''}`;
}

/** `names` lists all mistakes of the subject, in the order of their rows. */
export function writeSubjectRow(path, subject, names, row) {
  const keys = names.flatMap((name) => ['yes', 'no', ''].map((traces) => [`\`${name}\``, traces]));
  updateSection(path, headings.subjects, () => subjectsText);
  updateSection(path, `### ${subject}`, (old) => tableOf(subjectColumns, mergeRows(keys, [subjectRowOf(row)], old)));
}

export function subjectRowOf({ name, traces = '', summary, trials }) {
  const { verdict, anomaly, scenario, cause = '' } = trials.at(-1);
  const find = verdict === 'invalid' ? [`${anomaly} (${scenario})`, cause] : ['', ''];
  const texts = [summary, trials.map(describeTrial).join('; '), ...find];
  return lineOf([`\`${name}\``, traces, ...texts.map((text) => text.replaceAll('<', '&lt;'))]);
}

function describeTrial({ verdict, seed, runs, unknown, cpuS, summary }) {
  const cost = runs === undefined ? '' : `, runs: ${runs}, unknown: ${unknown}, CPU s: ${cpuS.toFixed(1)}`;
  const reason = verdict === 'unknown' || verdict === 'error' ? `: ${summary}` : '';
  return `${verdict} (seed ${seed}${cost})${reason}`;
}

/** Replaces the text below a heading by `update(oldText)`. Adds the section if it is missing. */
function updateSection(path, heading, update) {
  const [, ...parts] = (existsSync(path) ? readFileSync(path, 'utf8') : '').split(/\n(#{2,3} .*)\n\n/);
  const sections = new Map(Object.values(headings).map((known) => [known, '']));
  for (let index = 0; index < parts.length; index += 2) {
    sections.set(parts[index], parts[index + 1]);
  }
  sections.set(heading, update(sections.get(heading) ?? ''));

  const texts = [...sections].filter(([, text]) => text !== '').map((section) => section.join('\n\n'));
  writeFileSync(path, [introduction, ...texts].join('\n'));
}

/** Returns the new row for each key, or else the old one. A key is the first cells of a row. */
function mergeRows(keys, newRows, oldText) {
  const lines = [...newRows, ...oldText.split('\n')];
  return keys.flatMap((key) => lines.find((line) => line.startsWith(lineOf(key))) ?? []);
}

function tableOf(columns, rows) {
  return [lineOf(columns), lineOf(columns.map(() => '---')), ...rows, ''].join('\n');
}

function lineOf(cells) {
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|').replaceAll('\n', ' ')).join(' | ')} |`;
}

function rowOf({ name, what, like, tallies }) {
  const report = like === undefined ? '' : ` ([report](https://github.com/${like.replace('#', '/issues/')}))`;
  const sum = (field) => tallies.reduce((total, tally) => total + tally[field], 0);
  const costs = (format) => tallies.map((tally) => (tally.finds.length > 0 ? format(tally) : `> ${format(tally)}`));
  const finds = tallies.flatMap((tally) => tally.finds);
  const notes = finds.map(({ anomaly, scenario }) => `${anomaly} (${scenario})`);

  const cells = [
    `\`${name}\``,
    what + report,
    `${sum('reached')} of ${sum('runs')}`,
    `${finds.length} of ${tallies.length}`,
    costs(({ events }) => events.toLocaleString('en-US')).join(' / '),
    costs(({ cpuS }) => cpuS.toFixed(1)).join(' / '),
    [...new Set(notes)].join(', '),
  ];
  return lineOf(cells);
}
