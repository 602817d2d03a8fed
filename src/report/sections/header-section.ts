import { formatCount, formatDuration, truncateText } from '../../base/format.ts';
import { formatPairs } from '../../base/options.ts';
import { inconclusiveCheckers, type Results, type Validity } from '../../checker/verdict.ts';
import { describeProfile } from '../../controller/spec/profiles.ts';
import type { TestRecord } from '../../controller/store/run-folder.ts';
import { formatNemesis } from '../../nemesis/spec.ts';
import { copyableCommand } from '../command.ts';
import { formatTimestamp, verdictLabel } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { RunData } from '../input.ts';
import type { ClientOperation } from '../outcomes.ts';

export function verdictBadge(valid: Validity): Html {
  return html`<span class="badge ${verdictClass(valid)}">${verdictSymbol(valid)} ${verdictLabel(valid)}</span>`;
}

export function verdictClass(valid: Validity): string {
  return verdictLabel(valid).toLowerCase();
}

export function verdictSymbol(valid: Validity): string {
  if (valid === 'unknown') return '?';
  return valid ? '✓' : '✗';
}

/** Renders the report header: the verdict, a one-sentence summary, the key facts and the command to repeat the run. */
export function headerSection(run: RunData, pairs: readonly ClientOperation[]): Html {
  const { test, results } = run;
  const { options } = test;
  const { system, workload } = options;
  const formattedOptions = system.overridden.map((name) => `${name}=${system.options[name]}`).join(', ');
  const heading = `${workload.name} on ${system.name}`;
  return html`<header class="top ${verdictClass(results.valid)}">
<p class="brand">raft-chaos · <span>${test.name}</span> · <span>${test.runId}</span></p>
<h1>${verdictBadge(results.valid)} <span>${heading}</span></h1>
<p class="sentence">${results.summary}</p>
${inconclusiveNotes(results)}
<dl class="facts">
${fact('System', describeSystem(test))}
${formattedOptions !== '' && fact('System options', formattedOptions)}
${system.guarantee !== null && fact('Expected guarantee', system.guarantee)}
${fact('Workload', [workload.name, ...formatPairs(workload.options)].join(':'))}
${fact('Nodes', `${options.nodes.length}: ${options.nodes.join(' ')}`)}
${fact('Backend', options.backend)}
${options.profile !== undefined && fact('Profile', describeProfile(options.profile))}
${fact('Nemeses', options.nemeses.length === 0 ? 'none' : options.nemeses.map(formatNemesis).join(', '))}
${fact('Seed', String(options.seed))}
${fact('Duration', duration(run))}
${fact('Operations', formatCount(pairs.length))}
${fact('Faults', faultCount(run))}
${fact('Started', formatTimestamp(test.startedAt))}
${options.bug !== null && fact('Planted bug', options.bug)}
</dl>
<h2 class="small" id="again">Run it again</h2>
${copyableCommand('command', 'again', test.command)}
</header>`;
}

/**
 * Lists the checkers that were inconclusive, each with its reason. If the overall verdict is unknown, the summary sentence already names those
 * checkers, so this returns null to avoid repeating them.
 */
function inconclusiveNotes(results: Results): Content {
  if (results.valid === 'unknown') return null;
  return inconclusiveCheckers(results).map(
    ([name, reason]) => html`<p>Checker ${name} was inconclusive: ${reason}.</p>`,
  );
}

function describeSystem({ options, cluster }: TestRecord): string {
  const version = cluster['systemVersion'];
  return typeof version === 'string' ? `${options.system.name} ${truncateText(version, 60)}` : options.system.name;
}

/** Renders a name-value pair for a list with the CSS class `facts`. */
export function fact(name: string, value: Content): Html {
  return html`<div><dt>${name}</dt><dd>${value}</dd></div>`;
}

function duration({ operations }: RunData): string {
  const last = operations.at(-1);
  if (last === undefined) return 'nothing was recorded';
  return last.time === undefined ? 'the history has no timestamps' : formatDuration(last.time);
}

function faultCount({ results }: RunData): string {
  const total = results.faults.length;
  if (total === 0) return 'none';
  const effective = results.faults.filter((fault) => fault.effective).length;
  return effective === total ? `${total}, all took effect` : `${total}, of which ${effective} were seen to take effect`;
}
