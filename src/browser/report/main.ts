import { charts, enableRedraw } from '../charts.ts';
import { enableCopying } from '../clipboard.ts';
import { drawRunCharts } from './run-charts.ts';
import { enableZoom } from './view.ts';

enableCopying();
if (document.getElementById('throughput') !== null) drawRunCharts();
enableRedraw();
enableZoom();

/** The page's charts, exposed as `raftChaos.charts` for tests and for ad hoc analysis in the browser console. */
export { charts };
