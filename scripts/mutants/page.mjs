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

## Hand-written mistakes

Realistic mistakes, most of them known from public reports of other implementations. The command fails if a swarm misses one, with three exceptions.
Only some swarms find \`slow-leader-takes-all\` and \`stop-picks-longest-log\` within the budget. None has found \`configurations-compared-by-index\`, which only a test in \`test/raft/members.test.ts\` covers.
`;
const mechanicalHeading = '\n## Mechanical mutants\n';

export function writeMistakes(path, results) {
  const [old, ...mechanical] = readSections(path);
  const lines = [...results.map(rowOf), ...old.split('\n')];
  const rows = mistakes.flatMap(({ name }) => lines.find((line) => line.startsWith(`| \`${name}\` |`)) ?? []);
  writeFileSync(path, [`${introduction}\n${tableOf('mistake', rows)}`, ...mechanical].join(mechanicalHeading));
}

export function writeMechanical(path, results, { sample, total, firstSeeds, cpuS, groups }) {
  const found = firstSeeds.map((_, index) => results.filter(({ tallies }) => tallies[index].finds.length > 0).length);
  const unreached = results.filter(({ tallies }) => tallies.every(({ reached }) => reached === 0)).length;
  const section = `
Sample ${sample}: ${results.length} of the ${total} mutants that [Stryker](https://stryker-mutator.io) makes of the compiled library, to which the line numbers refer.
Left out are only message texts (strings with a word next to a space), and the two files for TLS certificates and the real machine's ports. Many of the rest are harmless.

Found in ${cpuS} CPU seconds each: **${found.join(', ')}** (first seeds: ${firstSeeds.join(', ')}; groups: ${groups}). Never reached: ${unreached}.

${tableOf('mutant', results.map(rowOf).sort())}`;
  writeFileSync(path, readSections(path)[0] + mechanicalHeading + section);
}

function readSections(path) {
  return (existsSync(path) ? readFileSync(path, 'utf8') : introduction).split(mechanicalHeading);
}

function tableOf(noun, rows) {
  const header = `| ${noun} | | reached | found | events | CPU s | anomaly (scenario) |`;
  return [header, `|${' --- |'.repeat(7)}`, ...rows, ''].join('\n');
}

function rowOf({ name, what, like, tallies }) {
  const report = like === undefined ? '' : ` ([report](https://github.com/${like.replace('#', '/issues/')}))`;
  const sum = (field) => tallies.reduce((total, tally) => total + tally[field], 0);
  const costs = (format) => tallies.map((tally) => (tally.finds.length > 0 ? format(tally) : `> ${format(tally)}`));
  const finds = tallies.flatMap((tally) => tally.finds);
  const notes = finds.map(({ anomaly, scenario }) => `${anomaly} (${scenario})`);

  const cells = [
    `\`${name}\``,
    what.replaceAll('|', '\\|') + report,
    `${sum('reached')} of ${sum('runs')}`,
    `${finds.length} of ${tallies.length}`,
    costs(({ events }) => events.toLocaleString('en-US')).join(' / '),
    costs(({ cpuS }) => cpuS.toFixed(1)).join(' / '),
    [...new Set(notes)].join(', '),
  ];
  return `| ${cells.join(' | ')} |`;
}
