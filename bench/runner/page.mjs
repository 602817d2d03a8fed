import { tolerance } from './regressions.mjs';
import { rounds, sections } from './sections.mjs';

/** Returns the text of docs/benchmarks.md. */
export function pageOf({ sections: measured, ...conditions }) {
  return `# Benchmarks

How fast the checkers, the Raft library, the simulator and the report are, each beside a peer that ran on the same machine in the same run.

\`npm run bench\` wrote this page and [its figures as JSON](../bench/results.json) ${describeConditions(conditions)}

**A ratio above 1 means that raft-chaos is better, and one in bold that it is worse.** The two sides take turns, and each figure is the median of ${rounds} turns.
Ratios carry over to other machines better than times do. The turns are short, so a ratio between 0.8 and 1.25 may be noise.

${sections.map((section, index) => sectionOf(section, measured[index])).join('\n\n')}

## Run it yourself

In a clone on Linux, with Go, Rust, etcd, Chromium and GNU time installed, \`npm run bench\` takes up to half an hour. The first run also builds the peers. If a tool is missing or a
benchmark fails, this page says so and the command exits with 1. \`npm run bench -- --against REF\` compares the simulator with another commit than the previous one.
\`--only TITLE\` measures one section, and keeps the others.

## Regressions

The baseline is the committed \`bench/results.json\`. A ratio is *worse by half* if it has fallen to the baseline's divided by ${tolerance}, or below.
The nightly workflow fails if the same ratio is worse by half in two nightly runs in a row. It runs the simulator beside the commit that last changed
the baseline, and expects a ratio of 1. Figures without a peer, and those whose peer timed out, are not compared.

Only a commit changes the baseline, so a regression keeps failing until it is fixed or accepted. To accept one, or to take the baseline from the machines
of your CI, commit the two files in the nightly run's \`benchmarks\` artifact.
`;
}

function describeConditions(conditions) {
  const { date, commit, isModified, cores, processor, node, load } = conditions;
  const busy = load > cores ? ' **The machine was busy, so even the ratios are rough.**' : '';
  return `on ${date}, at commit ${commit}${isModified ? ' with uncommitted changes' : ''}:
${cores} cores (${processor}), Node.js ${node}, load average ${load} at the start.${busy}`;
}

function sectionOf({ title, script, about }, { peer, figures, note, problem, conditions }) {
  const result = problem === undefined ? tableOf(peer, figures) : `**Not measured:** ${problem}.`;
  const source = `The benchmark is [bench/${script}](../bench/${script}).`;
  const separately =
    conditions === undefined ? '' : `\n\nThis section was measured separately ${describeConditions(conditions)}`;
  return `## ${title}\n\n${about}\n\n${result}\n\n${note === undefined ? '' : `${note} `}${source}${separately}`;
}

function tableOf(peer, figures) {
  const header = peer === undefined ? ['raft-chaos'] : ['raft-chaos', peer, 'ratio'];
  const rows = [['measurement', ...header], ['---', ...header.map(() => '---:')], ...figures.map(cellsOf)];
  return rows.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

function cellsOf({ name, unit, ours, peer, ratio, timedOut }) {
  const amount = (number) => `${number.toLocaleString('en', { maximumSignificantDigits: 3 })} ${unit}`;
  if (ratio === undefined) {
    return [name, amount(ours)];
  }
  const shown = ratio.toLocaleString('en', { minimumSignificantDigits: 2, maximumSignificantDigits: 2 });
  if (timedOut) {
    return [name, amount(ours), `no verdict in ${amount(peer)}`, `over ${shown}`];
  }
  return [name, amount(ours), amount(peer), Number(shown) < 1 ? `**${shown}**` : shown];
}
