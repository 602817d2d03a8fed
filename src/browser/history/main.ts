import { enableCopying } from '../clipboard.ts';
import { enableRows } from '../report/rows.ts';

// A history without timestamps has no timeline and no charts.
enableCopying();
enableRows();
