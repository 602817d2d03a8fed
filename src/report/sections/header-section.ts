import { formatDuration, plural, truncateText } from '../../base/format.ts';
import { hasMeasurableTimes } from '../../checker/figures.ts';
import { countFaultsAndActions } from '../../checker/health/actions.ts';
import { checkMarks, type Validity } from '../../checker/verdict.ts';
import { describeNodes } from '../../controller/spec/run-spec.ts';
import type { TestRecord } from '../../controller/store/run-folder.ts';
import { verdictLabel } from '../format.ts';
import { type Html, html } from '../html.ts';
import type { RunData } from '../input.ts';

export function verdictBadge(valid: Validity): Html {
  return html`<span class="badge ${verdictClass(valid)}">${verdictSymbol(valid)} ${verdictLabel(valid)}</span>`;
}

export function verdictClass(valid: Validity): string {
  return verdictLabel(valid).toLowerCase();
}

export function verdictSymbol(valid: Validity): string {
  return checkMarks[`${valid}`];
}

/**
 * Renders the first line of a report: the verdict, what was tested, and the run's duration and
 * numbers of operations and faults. `facts` are further phrases to show, such as `seed 7`. `live`
 * is set if the page shows a run that has no final report yet.
 */
export function verdictHeader(
  { results, live }: Pick<RunData, 'results' | 'live'>,
  name: string,
  facts: readonly string[],
): Html {
  const { valid, stats, faults } = results;
  const { operations, durationNs } = stats;
  const size = [
    ...(hasMeasurableTimes(stats) ? [formatDuration(durationNs!)] : []),
    plural(operations, 'operation'),
    countFaultsAndActions(faults, results.hardCases),
  ];

  const badge = live === 'running' ? runningBadge(valid) : verdictBadge(valid);
  const refresh = html`<label class="note"><input type="checkbox" id="refresh" checked> Refresh until the report is final</label>`;
  return html`<header id="verdict"><h1>${badge} <span>${name}</span></h1>
<p class="note">${[...facts, ...size].join(' · ')}</p>${live !== undefined && refresh}</header>`;
}

/** The header of a run's report, with the settings that tell it from similar runs. */
export function headerSection(run: RunData): Html {
  const { test } = run;
  const { system, workload, seed, bug } = test.options;
  const facts = bug === null ? [] : [`planted bug ${bug}`];
  // List the system options that differ from their defaults, without naming the planted bug twice.
  const chosenOptions = system.overridden.filter((name) => bug === null || name !== 'bug');
  facts.push(...chosenOptions.map((name) => `${name}=${system.options[name]}`));
  facts.push(describeNodes(test.options), `seed ${seed}`);
  return verdictHeader(run, `${workload.name} on ${describeSystem(test)}`, facts);
}

function describeSystem({ options, cluster }: TestRecord): string {
  const version = cluster['systemVersion'];
  return typeof version === 'string' ? `${options.system.name} ${truncateText(version, 60)}` : options.system.name;
}

/** The badge of an unfinished run, which may be invalid already. */
export function runningBadge(valid: Validity | null): Html {
  return html`<span class="badge running">running</span>${valid === false && html` ${verdictBadge(valid)}`}`;
}
