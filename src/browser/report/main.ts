import { charts, keepPainted } from '../charts.ts';
import { enableCopying } from '../copying.ts';
import { drawRunCharts } from './run-charts.ts';
import { enableView } from './view.ts';

enableCopying();
if (document.getElementById('throughput') !== null) drawRunCharts();
keepPainted();
enableView();

/** The page's charts, exposed as `raftChaos.charts` for tests and for ad hoc analysis in the browser console. */
export { charts };
