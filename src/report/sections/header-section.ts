import { formatCount, formatDuration, shortened } from '../../base/figures.ts';
import { formatPairs } from '../../base/options.ts';
import { type Results, unjudged, type Validity } from '../../checker/verdict.ts';
import type { TestRecord } from '../../controller/run-folder.ts';
import { describePlan } from '../../controller/spec/plans.ts';
import { formatNemesis } from '../../nemesis/spec.ts';
import { commandToCopy } from '../command.ts';
import { formatMoment, verdictWord } from '../format.ts';
import { type Html, html, type Part } from '../html.ts';
import type { RunData } from '../input.ts';
import type { ClientOperation } from '../outcomes.ts';

export function verdictBadge(valid: Validity): Html {
  return html`<span class="badge ${verdictClass(valid)}">${verdictSign(valid)} ${verdictWord(valid)}</span>`;
}

export function verdictClass(valid: Validity): string {
  return verdictWord(valid).toLowerCase();
}

export function verdictSign(valid: Validity): string {
  if (valid === 'unknown') return '?';
  return valid ? '✓' : '✗';
}

/** Renders the report header: the verdict, a one-sentence summary, the key facts and the command to repeat the run. */
export function headerSection(run: RunData, pairs: readonly ClientOperation[]): Html {
  const { test, results } = run;
  const { options } = test;
  const { system, workload } = options;
  const promise = system.guarantee;
  const ownOptions = system.overridden.map((name) => `${name}=${system.options[name]}`).join(', ');
  const heading = `${workload.name} on ${system.name}`;
  return html`<header class="top ${verdictClass(results.valid)}">
<p class="brand">raft-chaos · <span>${test.name}</span> · <span>${test.runId}</span></p>
<h1>${verdictBadge(results.valid)} <span>${heading}</span></h1>
<p class="sentence">${results.summary}</p>
${notJudged(results)}
<dl class="facts">
${fact('System', systemInWords(test))}
${ownOptions !== '' && fact('System options', ownOptions)}
${promise !== null && fact('Expected promise', promise)}
${fact('Workload', [workload.name, ...formatPairs(workload.options)].join(':'))}
${fact('Nodes', `${options.nodes.length}: ${options.nodes.join(' ')}`)}
${fact('Backend', options.backend)}
${options.plan !== undefined && fact('Plan', describePlan(options.plan))}
${fact('Nemeses', options.nemeses.length === 0 ? 'none' : options.nemeses.map(formatNemesis).join(', '))}
${fact('Seed', String(options.seed))}
${fact('Duration', duration(run))}
${fact('Operations', formatCount(pairs.length))}
${fact('Faults', faultCount(run))}
${fact('Started', formatMoment(test.startedAt))}
${options.bug !== null && fact('Planted bug', options.bug)}
</dl>
<h2 class="small" id="again">Run it again</h2>
${commandToCopy('command', 'again', test.command)}
</header>`;
}

/**
 * Lists the checkers that could not judge the run, each with its reason. If the overall verdict is unknown, the summary sentence already names those
 * checkers, so this returns null to avoid repeating them.
 */
function notJudged(results: Results): Part {
  if (results.valid === 'unknown') return null;
  return unjudged(results).map(([name, reason]) => html`<p>Could not be judged by ${name}: ${reason}.</p>`);
}

function systemInWords({ options, cluster }: TestRecord): string {
  const version = cluster['systemVersion'];
  return typeof version === 'string' ? `${options.system.name} ${shortened(version, 60)}` : options.system.name;
}

/** Renders a name-value pair for a list with the CSS class `facts`. */
export function fact(name: string, value: Part): Html {
  return html`<div><dt>${name}</dt><dd>${value}</dd></div>`;
}

function duration({ operations }: RunData): string {
  const last = operations.at(-1);
  if (last === undefined) return 'nothing was recorded';
  return last.time === undefined ? 'the history has no times' : formatDuration(last.time);
}

function faultCount({ results }: RunData): string {
  const total = results.faults.length;
  if (total === 0) return 'none';
  const effective = results.faults.filter((fault) => fault.effective).length;
  return effective === total ? `${total}, all took effect` : `${total}, of which ${effective} were seen to take effect`;
}
