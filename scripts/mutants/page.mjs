// Writes docs/mistakes.md. What was not measured again stays as it is on the page.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { mistakes } from './planted.mjs';

/** The page has its sections in this order. Those of any other subjects follow. */
const headings = {
  hashicorp: 'hashicorp/raft',
  textbook: 'A textbook Raft',
  'library-app': 'An application on our library',
  handWritten: 'Hand-written mistakes in our library',
  mechanical: 'Mechanical mutants of our library',
  singleRuns: 'Single runs of the mutants that swarms found',
};

const subjectTexts = {
  hashicorp:
    "The mistakes are planted in a copy of HashiCorp's Go library, and of [our example server](../examples/rafts/hashicorp-raft). Each gets a plain `raft-chaos run` in Docker, and a second seed unless the first is invalid.",
  textbook:
    'We wrote [this Raft](../examples/rafts/textbook) in JavaScript from the Raft dissertation, and test it as a user would. Each mistake gets a default swarm, until a run is invalid or the CPU budget is spent.',
  'library-app':
    'The Raft library is unchanged, and the application misuses it. Each mistake gets a default swarm, until a run is invalid or the CPU budget is spent.',
};

const handWrittenText = `Most of these mistakes are known from public reports about other implementations. Each gets default swarms (\`raft-chaos run --backend sim --seeds 1000\`), which check Raft's invariants after every step.

**Reached** counts the runs that executed the changed code, and **found** the swarms that found the mistake. **Events** and **CPU s** are the simulated events and the CPU seconds until then, for each swarm.

\`npm run mutants\` fails if a swarm misses a mistake in 14 million events, with three exceptions. Some swarms have missed \`slow-leader-takes-all\` and \`stop-picks-longest-log\` within the budget.
None has found \`configurations-compared-by-index\`, which only a test in \`test/raft/members.test.ts\` covers.
`;

const swarmColumns = ['change', 'reached', 'found', 'events', 'CPU s', 'anomaly (scenario)'];
const subjectColumns = ['name', 'traces', 'change', 'verdict', 'anomaly (scenario)', 'cause'];
const controlCell = '`none`';

function introductionOf(sections) {
  const rows = sections.map(([heading, text]) => {
    const anchor = heading.toLowerCase().replaceAll('/', '').replaceAll(' ', '-');
    return lineOf([`[${heading}](#${anchor})`, resultOf(heading, recordsOf(text)), datesOf(text)]);
  });
  return `# Planted mistakes

We plant mistakes in Raft implementations, one at a time, and count how many raft-chaos finds with its default commands.

${tableOf(['where', 'found', 'measured'], rows)}
The figures for hand-written mistakes are **after tuning**: except for [ten in the textbook Raft](method.md#unseen-mistakes), we knew them while we developed the scenarios and checks.
[Traces](reference/raft-traces.md) are optional log lines in which a node reports its votes and commits. A *swarm* is a series of simulated runs with varied faults.

\`npm run mutants\` writes this page. [How we measured](method.md#planted-mistakes) says what counts as found.
`;
}

/** Sums up a section from its table, which also has the rows that were measured earlier. */
function resultOf(heading, records) {
  if (heading === headings.handWritten || heading === headings.mechanical) {
    const found = records.filter(({ found }) => !found.startsWith('0 '));
    const rare = found.filter(({ found }) => !/^(\d+) of \1$/.test(found));
    const note = rare.length > 0 ? `, of which ${rare.length} only by some swarms` : '';
    return `**${found.length} of ${records.length}**${note}`;
  }
  if (heading === headings.singleRuns) {
    const inDocker = records.filter(({ Docker }) => Docker !== '');
    return [...shareOf(records, 'simulator', 'in the simulator'), ...shareOf(inDocker, 'Docker', 'in Docker')].join(
      ', ',
    );
  }

  const labels = { yes: 'with traces', no: 'without traces', '': '' };
  const shares = Object.entries(labels).flatMap(([value, label]) => {
    const planted = records.filter(({ name, traces }) => name !== controlCell && traces === value);
    return shareOf(planted, 'verdict', label);
  });
  const controls = records.filter(({ name }) => name === controlCell);
  const hasFailedControl = controls.some(({ verdict }) => /(invalid|unknown|error) \(seed/.test(verdict));
  return [...shares, ...(hasFailedControl ? ['**the correct version was not valid**'] : [])].join(', ');
}

/** Says how many of the records have an invalid run in the column, unless there are no records. */
function shareOf(records, column, label) {
  const invalid = records.filter((record) => /^invalid|; invalid \(seed/.test(record[column]));
  return records.length === 0 ? [] : [`**${invalid.length} of ${records.length}** ${label}`.trim()];
}

/** Parses the table of a section into an object for each row, whose keys are the column names. */
function recordsOf(text) {
  const lines = text.split('\n').filter((line) => line.startsWith('| '));
  const [columns, , ...rows] = lines.map((line) => line.slice(2, -2).split(' | '));
  return rows.map((cells) => Object.fromEntries(columns.map((column, index) => [column, cells[index]])));
}

/** A section has one date, or one in each row if its rows can be measured separately. */
function datesOf(text) {
  const dates = text.match(/\d{4}-\d\d-\d\d/g).sort();
  return [...new Set([dates[0], dates.at(-1)])].join(' to ');
}

function today() {
  return new Date().toISOString().slice(0, 10);
}

export function writeMistakes(path, results) {
  updateSection(path, headings.handWritten, (old) => {
    const keys = mistakes.map(({ name }) => [`\`${name}\``]);
    return `${handWrittenText}\n${mergedTableOf(['mistake', ...swarmColumns], keys, results.map(rowOf), old)}`;
  });
}

export function writeMechanical(path, results, { sample, total, firstSeeds, cpuS, groups }) {
  const found = firstSeeds.map((_, index) => results.filter(({ tallies }) => tallies[index].finds.length > 0).length);
  const unreached = results.filter(({ tallies }) => tallies.every(({ reached }) => reached === 0)).length;
  const section = `Sample ${sample}: ${results.length} of the ${total} mutants that [Stryker](https://stryker-mutator.io) makes of the compiled library, to which the line numbers refer.
Left out are only message texts (strings with a word next to a space), and the two files for TLS certificates and the real machine's ports. Many of the rest are harmless.

Found in ${cpuS} CPU seconds each: **${found.join(', ')}** (first seeds: ${firstSeeds.join(', ')}; groups: ${groups}). Never reached: ${unreached}. Measured on ${today()}.

${tableOf(['mutant', ...swarmColumns], results.map(rowOf).sort())}`;
  updateSection(path, headings.mechanical, () => section);
}

export function writeSingleRuns(path, results, { sample, size, seed }) {
  const cellOf = (trial) => [trial?.verdict, trial?.anomaly].filter(Boolean).join(': ');
  const rows = results.map(({ name, sim, docker }) => lineOf([`\`${name}\``, cellOf(sim), cellOf(docker)]));
  const section = `Swarms found ${results.length} of the ${size} mechanical mutants of sample ${sample}. Each of those got one \`raft-chaos run --nemesis partition --seed ${seed}\`, which is valid without a mutant.
${summarizeSingleRuns(results)} Measured on ${today()}.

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
  const command = `\`npm run mutants -- --subject ${subject}\` measures this table.`;
  const text = [subjectTexts[subject], command].join('\n').trim();
  updateSection(
    path,
    headings[subject] ?? subject,
    (old) => `${text}\n\n${mergedTableOf(subjectColumns, keys, [subjectRowOf(row)], old)}`,
  );
}

export function subjectRowOf({ name, traces = '', summary, like, trials }) {
  const { verdict, anomaly, scenario, cause = '' } = trials.at(-1);
  const find = verdict === 'invalid' ? [`${anomaly} (${scenario})`, cause] : ['', ''];
  const texts = [summary + reportLinkOf(like), trials.map(describeTrial).join('; '), ...find];
  return lineOf([`\`${name}\``, traces, ...texts.map((text) => text.replaceAll('<', '&lt;'))]);
}

function describeTrial({ verdict, seed, runs, unknown, cpuS, summary }) {
  const cost = runs === undefined ? '' : `, runs: ${runs}, unknown: ${unknown}, CPU s: ${cpuS.toFixed(1)}`;
  const reason = verdict === 'unknown' || verdict === 'error' ? `: ${summary}` : '';
  return `${verdict} (seed ${seed}${cost})${reason}`;
}

/** Replaces the text below a heading by `update(oldText)`. Adds the section if it is missing. */
function updateSection(path, heading, update) {
  const [, ...parts] = (existsSync(path) ? readFileSync(path, 'utf8') : '').split(/\n## (.*)\n\n/);
  const sections = new Map(Object.values(headings).map((known) => [known, '']));
  for (let index = 0; index < parts.length; index += 2) {
    sections.set(parts[index], parts[index + 1]);
  }
  sections.set(heading, update(sections.get(heading) ?? ''));

  const measured = [...sections].filter(([, text]) => text !== '');
  const texts = measured.map((section) => `## ${section.join('\n\n')}`);
  writeFileSync(path, [introductionOf(measured), ...texts].join('\n'));
}

/**
 * Returns a table with a row for each key: the new one with today's date, or else the old one. A
 * key is the first cells of a row.
 */
function mergedTableOf(columns, keys, newRows, oldText) {
  const lines = [...newRows.map((row) => `${row} ${today()} |`), ...oldText.split('\n')];
  const rows = keys.flatMap((key) => lines.find((line) => line.startsWith(lineOf(key))) ?? []);
  return tableOf([...columns, 'measured'], rows);
}

function tableOf(columns, rows) {
  return [lineOf(columns), lineOf(columns.map(() => '---')), ...rows, ''].join('\n');
}

function lineOf(cells) {
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|').replaceAll('\n', ' ')).join(' | ')} |`;
}

function reportLinkOf(like) {
  return like === undefined ? '' : ` ([report](https://github.com/${like.replace('#', '/issues/')}))`;
}

function rowOf({ name, what, like, tallies }) {
  const sum = (field) => tallies.reduce((total, tally) => total + tally[field], 0);
  const costs = (format) => tallies.map((tally) => (tally.finds.length > 0 ? format(tally) : `> ${format(tally)}`));
  const finds = tallies.flatMap((tally) => tally.finds);
  const notes = finds.map(({ anomaly, scenario }) => `${anomaly} (${scenario})`);

  const cells = [
    `\`${name}\``,
    what + reportLinkOf(like),
    `${sum('reached')} of ${sum('runs')}`,
    `${finds.length} of ${tallies.length}`,
    costs(({ events }) => events.toLocaleString('en-US')).join(' / '),
    costs(({ cpuS }) => cpuS.toFixed(1)).join(' / '),
    [...new Set(notes)].join(', '),
  ];
  return lineOf(cells);
}
