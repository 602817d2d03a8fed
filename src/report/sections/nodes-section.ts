import { plural } from '../../base/format.ts';
import type { Incident } from '../../checker/incidents.ts';
import { machinesOf } from '../../controller/spec/run-spec.ts';
import { type Content, html } from '../html.ts';
import type { ReportInput } from '../input.ts';
import { pack } from '../pack.ts';
import { legendList } from '../timeline/axis.ts';
import { hasRoles, type Lanes, nodeLanes, traceNotes } from '../timeline/lanes.ts';
import { networkData } from '../timeline/network-data.ts';
import { momentLink, type Timeline } from '../timeline/timeline.ts';
import { findTwoLeaders } from '../timeline/two-leaders.ts';

const maxOverlaps = 100;

/**
 * Renders the report's section on the nodes. Each node gets a lane: a strip along the time axis
 * that shows its roles, such as leader, and the faults (`timeline.bands`) that hit it. Most
 * services have no roles. A graph shows which nodes can reach each other at the selected time.
 */
export function nodesSection(input: ReportInput, timeline: Timeline, incidents: readonly Incident[]): Content {
  const notes = traceNotes(input).map((note) => html`<p class="note">${note}</p>`);
  const [first] = timeline.bands;
  if (!hasRoles(input) && (first === undefined || machinesOf(input.test.options).length === 1)) {
    return notes;
  }

  const overlaps = findTwoLeaders(input, timeline).map(
    ({ fromNs, sentence }) => html`<li><a href="${momentLink(fromNs)}">${sentence}</a></li>`,
  );
  const summary = `In ${plural(overlaps.length, 'period')}, two nodes both thought that they were leader (no error in itself)`;
  const rest = overlaps.length > maxOverlaps && html`<li>and ${overlaps.length - maxOverlaps} more</li>`;
  const twoLeaders =
    overlaps.length > 0 &&
    html`<details class="cited"><summary>${summary}</summary><ul>${overlaps.slice(0, maxOverlaps)}${rest}</ul></details>`;
  // A valid run has no moment of failure, so the page initially selects the time of its first
  // fault.
  const moment =
    input.results.valid === true && first !== undefined && html` data-moment="${momentLink(first.fromNs)}"`;

  const lanes = nodeLanes(input, timeline);
  return html`<section id="nodes" aria-label="Nodes"${moment}>${lanes.markup}
<div class="key">${legend(input, lanes)}${notes}${twoLeaders}</div>
<div id="network" data-packed="${pack(networkData(input, timeline, incidents))}"></div>${hatchPattern}</section>`;
}

/** The hatch pattern for periods in which a node showed no sign of life. */
const hatchPattern = html`<svg class="definitions" aria-hidden="true"><defs><pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse">
<rect width="6" height="6"/><path d="M-1,7 L7,-1 M-1,1 L1,-1 M5,7 L7,5"/></pattern></defs></svg>`;

/** The legend's label for each symbol in the lanes, by the CSS classes that draw the symbol. */
const symbolLabels = {
  'role leader': 'leader',
  'role candidate': 'candidate',
  'role pre-candidate': 'pre-candidate',
  'role follower': 'follower',
  'role mixed': 'role changes too fast to draw',
  'silent killed': 'killed by the test',
  'silent stopped': 'stopped by the test',
  'silent paused': 'paused by the test',
  'silent crashed': 'crashed',
  'silent removed': 'removed from the cluster',
  'silent unresponsive': 'unresponsive',
  'mark snapshot': 'snapshot taken',
  'mark installed': 'snapshot installed',
  'mark members': 'membership change',
  commit: 'commit index; the number under a node’s name is the highest seen',
};

/** Explains only the symbols that the lanes have. */
function legend({ traces }: ReportInput, lanes: Lanes): Content {
  // Without traces, roles come from status requests, which cannot tell a follower from a candidate.
  const isTraced = [...traces.values()].some(({ lines }) => lines > 0);
  const labels = isTraced ? symbolLabels : { ...symbolLabels, 'role follower': 'not leader' };
  const symbols = Object.entries(labels).filter(([classes]) => lanes.styles.includes(classes));
  return legendList(isTraced ? 'Roles, numbered by term:' : 'Reported roles:', symbols);
}
