// The browser script of a run's report. All views of the page share one selected point in time
// (selection.ts).

import { charts, enableRedraw } from '../charts.ts';
import { enableCopying } from '../clipboard.ts';
import { enableDiagram } from './diagram.ts';
import { enableNavigation } from './navigation.ts';
import { enableNetwork } from './network.ts';
import { enableRefresh } from './refresh.ts';
import { enableRows } from './rows.ts';
import { drawRunCharts } from './run-charts.ts';
import { enableTimeline } from './view.ts';

enableCopying();
// The report of a history file, as opposed to a run, has no diagram.
if (document.getElementById('diagram') !== null) {
  void enableDiagram();
}
if (document.getElementById('network') !== null) {
  enableNetwork();
}
drawRunCharts();
enableRedraw();
enableRefresh();
enableRows();
enableTimeline();
enableNavigation();

/**
 * The page's charts, exposed as `raftChaos.charts` for tests and for ad hoc analysis in the browser
 * console.
 */
export { charts };
