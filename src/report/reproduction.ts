// The parts of a report that let someone else reproduce its run: the data for `raft-chaos replay`,
// and the link from a *shrunk* run, the minimized version of a failing run, to its original.

import { storedFailureOf, testToReplay } from '../controller/store/replay.ts';
import { type EmbeddedRun, embeddedRunTag, withFormats } from '../controller/store/report-data.ts';
import { describeSize } from '../controller/store/shrink-record.ts';
import { bigintReplacer } from '../history/formats/json.ts';
import { type Content, type Html, html, linkTo, rawHtml, scriptJson } from './html.ts';
import type { ReportInput, RunData } from './input.ts';

/**
 * Returns a script element with the data that `raft-chaos replay report.html` needs. A `live`
 * report, which shows a run that has not finished, gets none.
 */
export function embeddedRun(input: ReportInput): Content {
  const { results, explanations, live } = input;
  if (live !== undefined) {
    return null;
  }
  const run: EmbeddedRun = {
    test: testToReplay(input),
    results: { valid: results.valid },
    failure: storedFailureOf(input),
    cause: explanations[0]?.cause?.text ?? null,
  };
  return html`${rawHtml(embeddedRunTag)}${scriptJson(withFormats(run), bigintReplacer)}</script>`;
}

export function shrunkRunNotice({ test: { shrunkFrom } }: RunData): Content {
  return shrunkFrom !== undefined && shrunkNotice('the original run', shrunkFrom.report, describeSize(shrunkFrom.size));
}

/**
 * Says that a run or history is shrunk, and from what. `path` leads from the page to the original,
 * if that is known.
 */
export function shrunkNotice(name: string, path: string | null, size: string): Html {
  const original = path === null ? name : html`<a href="${linkTo(path)}">${name}</a>`;
  return html`<p class="notice"><b>Shrunk</b> from ${original}, which had ${size}.</p>`;
}
