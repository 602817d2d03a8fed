import { plural } from '../../../base/format.ts';
import { describeProgress } from '../../../nemesis/sweep/progress.ts';
import { type Content, html } from '../../../report/html.ts';
import type { Summary } from '../summary.ts';

/** Returns a line for each test that is swept, such as `80 of 95 points struck (…)`. */
export function describeSweeps({ sweeps, tests }: Summary): readonly string[] {
  return sweeps.map((sweep) => describeProgress(sweep) + (tests.length > 1 ? `, in ${sweep.test}` : ''));
}

/** Renders how far the sweep has got, and lists the strikes that were fatal or are still due. */
export function sweepSection(summary: Summary): Content {
  const lines = describeSweeps(summary);
  const list = (names: readonly string[], state: string): Content =>
    names.length > 0 &&
    html`<details class="situations"><summary>${plural(names.length, 'strike')} ${state}</summary>
<ul class="tests">${names.map((name) => html`<li><code>${name}</code></li>`)}</ul></details>`;
  const parts = summary.sweeps.map(
    ({ fatal, remaining }, index) =>
      html`<p>${lines[index]!}.</p>${list(fatal, 'with a failure')}${list(remaining, 'still to make')}`,
  );
  return (
    parts.length > 0 &&
    html`<section id="sweep" aria-labelledby="sweep-title"><h2 id="sweep-title">The sweep</h2>
<p class="note">A point is a rare step of a server, and a strike is one fault there. The figures include earlier nightly runs.
To make one strike now, pass its line to <code>raft-chaos run --sweep</code>.</p>
${parts}</section>`
  );
}
