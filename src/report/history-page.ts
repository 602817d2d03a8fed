import { formatDuration, plural } from '../base/format.ts';
import { commandTokens } from './command.ts';
import { renderDocument } from './document.ts';
import { verdictLabel } from './format.ts';
import { html } from './html.ts';
import type { ImportedHistory } from './input.ts';
import { clientCount, clientOperations } from './outcomes.ts';
import { operationsSection } from './page.ts';
import { anomaliesSection } from './sections/anomalies-section.ts';
import { checkersSection } from './sections/faults-section.ts';
import { verdictBadge, verdictClass } from './sections/header-section.ts';

/** Renders the page that `raft-chaos check --report` writes for an imported history, meaning one that `raft-chaos run` did not record. */
export function renderHistoryReport(input: ImportedHistory): string {
  const { name, format, command, results, operations, warnings } = input;
  const pairs = clientOperations(operations);
  const clients = clientCount(pairs);
  const lastNs = operations.at(-1)?.time;
  const facts = [
    `${plural(pairs.length, 'operation')} by ${plural(clients, 'client')}`,
    ...(lastNs === undefined ? [] : [`in ${formatDuration(lastNs)}`]),
    `format ${format}`,
  ];
  const warningsSection =
    warnings.length > 0 &&
    html`<section><h2>Warnings about the file</h2>
<ul>${warnings.slice(0, maxWarnings).map((warning) => html`<li>${warning}</li>`)}</ul></section>`;
  return renderDocument({
    title: `${verdictLabel(results.valid)} · ${name}`,
    body: html`<header class="top ${verdictClass(results.valid)}">
<h1>${verdictBadge(results.valid)} <span>${name}</span></h1>
<p class="sentence">${results.summary}</p>
<p class="note">${facts.join(' · ')}</p>
</header>
${anomaliesSection(input, null)}
${warningsSection}
${checkersSection(input)}
${operationsSection(input, pairs)}
<section><h2 id="again">Rerun the check</h2>
<pre tabindex="0" aria-labelledby="again"><code>${commandTokens(command)}</code></pre></section>`,
    footer: 'Written by raft-chaos. Operations are numbered from 0 in the order of the history.',
  });
}

const maxWarnings = 20;
