// The browser script of a run's report. All views of the page share one selected point in time
// (selection.ts).

import { charts, enableRedraw } from '../charts.ts';
import { enableCopying } from '../clipboard.ts';
import { enableRefresh } from '../refresh.ts';
import { data } from './data.ts';
import { enableDiagram } from './diagram.ts';
import { drawLanes } from './lanes.ts';
import { enableNavigation } from './navigation.ts';
import { enableNetwork } from './network.ts';
import { enableRows } from './rows.ts';
import { drawRunCharts } from './run-charts.ts';
import { enableTimeline } from './view.ts';

enableCopying();
// The report of a history file, as opposed to a run, has no diagram.
if (document.getElementById('diagram') !== null) {
  void enableDiagram();
}
// The page is busy until the data of its drawings has been unpacked.
document.body.ariaBusy = 'true';
const hasNetwork = document.getElementById('network') !== null;
void Promise.all([drawLanes(), drawRunCharts(), hasNetwork && enableNetwork()]).finally(() => {
  document.body.ariaBusy = null;
});
enableRedraw();
// The server reads the whole run for each reload, so a longer run is reloaded less often.
enableRefresh(Math.max(2000, (data.end * 1000) / 20));
enableRows();
enableTimeline();
enableNavigation();

/**
 * The page's charts, exposed as `raftChaos.charts` for tests and for ad hoc analysis in the browser
 * console.
 */
export { charts };
