import { formatBytes, formatCount, truncateText } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import { describeScenario } from '../../controller/scenarios/table.ts';
import { signaturesOf } from '../../controller/signature.ts';
import { optionsOfValues, valuesOfSpec } from '../../controller/spec/command.ts';
import { replayCommandOf, runFiles } from '../../controller/store/run-folder.ts';
import { copyableCommand, inlineCommand } from '../command.ts';
import { formatTimestamp, isBlank, previewValue } from '../format.ts';
import { type Content, type Html, html, linkTo } from '../html.ts';
import type { ReportInput, RunFile } from '../input.ts';

/** The maximum number of files listed. A typical run has fewer. */
const maxListedFiles = 200;
/** Objects that are nested more deeply are shown as JSON. */
const maxFactDepth = 4;

/**
 * Renders the command that repeats the run. Its options, versions, cluster, traces and files are
 * folded away.
 */
export function settingsSection(input: ReportInput): Html {
  const { name, runId, startedAt, command, options, versions, cluster } = input.test;
  const run = {
    name,
    id: runId,
    started: formatTimestamp(startedAt),
    scenario: describeScenario(options.scenario),
    signatures:
      input.live === undefined
        ? signaturesOf(options, input.results, input.operations)
            .map(({ id }) => id)
            .join('; ') || null
        : null,
    'expected guarantee': options.system.guarantee,
    'optional guarantees': options.system.optionalGuarantees?.join(', ') ?? null,
  };
  // A `live` page shows an unfinished run, which has no report file to replay from.
  const replayNote =
    input.live === undefined
      ? html`<p class="note">Or, from this file alone: ${inlineCommand(replayCommandOf(runFiles.report, options))}</p>`
      : null;

  const files = input.files !== null ? html`<h3>Files</h3>${fileList(input.files)}` : null;
  return html`<section id="reproduce" aria-labelledby="again"><h2 id="again">Reproduce</h2>
${copyableCommand('command', 'again', command)}
${replayNote}
<details id="settings"><summary>Settings, environment and files</summary>
<h3>Run</h3>${factList(run)}
<h3>Options</h3>${factList(readableOptions(input))}
<h3>Versions</h3>${factList(versions)}
<h3>Cluster</h3>${factList(cluster)}
${traceTable(input)}
${files}</details></section>`;
}

/**
 * Returns the run's options for display. They include the system's options that were left at their
 * defaults.
 */
function readableOptions({ test }: ReportInput): Readonly<Record<string, unknown>> {
  return optionsOfValues(valuesOfSpec(test.options));
}

/** Renders an object as a list of names and values, with nested lists for nested objects. */
function factList(facts: Readonly<Record<string, unknown>>, depth = 0): Html {
  const entries = Object.entries(facts).filter(([, value]) => !isBlank(value));
  if (entries.length === 0) {
    return html`<p class="note">Nothing was recorded.</p>`;
  }
  const items = entries.map(([name, value]) => html`<dt>${name}</dt><dd>${factValue(value, depth)}</dd>`);
  return html`<dl class="environment">${items}</dl>`;
}

function factValue(value: unknown, depth: number): Html {
  if (isRecord(value) && Object.keys(value).length > 0 && depth < maxFactDepth) {
    return factList(value, depth + 1);
  }
  if (Array.isArray(value) && value.every((item) => typeof item === 'string' || typeof item === 'number')) {
    return html`${truncateText(value.join(' '), 1000)}`;
  }
  return html`${previewValue(value ?? String(value), 1000)}`;
}

const traceColumns = ['starts', 'lines', 'sent', 'received', 'dropped', 'unreadable'];

function traceTable({ test, traces }: ReportInput): Content {
  if ([...traces.values()].every(({ lines }) => lines === 0)) {
    return null;
  }

  const rows = test.options.nodes.map((node) => {
    const trace = traces.get(node);
    if (trace === undefined || trace.lines === 0) {
      return html`<tr><td>${node}</td><td colspan="${traceColumns.length}">no trace</td></tr>`;
    }
    const counts = [trace.boots.length, trace.lines, trace.sent, trace.received, trace.dropped, trace.malformedLines];
    const cells = counts.map((count) => html`<td class="num">${formatCount(count)}</td>`);
    return html`<tr><td>${node}</td>${cells}</tr>`;
  });

  const headings = traceColumns.map((name) => html`<th class="num">${name}</th>`);
  return html`<h3>Traces</h3><div class="scroll" role="group" aria-label="Traces" tabindex="0"><table class="compact">
<thead><tr><th>node</th>${headings}</tr></thead>
<tbody>${rows}</tbody></table></div>`;
}

function fileList(files: readonly RunFile[]): Html {
  const generated = [runFiles.junit, runFiles.summary].map((path) => html`<li><a href="${path}">${path}</a></li>`);
  const stored = files.slice(0, maxListedFiles).map(({ path, bytes }) => {
    return html`<li><a href="${linkTo(path)}">${path}</a> <span class="note">${formatBytes(bytes)}</span></li>`;
  });
  const rest = files.length - stored.length;
  const omitted = rest > 0 ? html`<p class="note">And ${formatCount(rest)} more.</p>` : null;
  return html`<ul class="files">${stored}${generated}</ul>${omitted}`;
}
