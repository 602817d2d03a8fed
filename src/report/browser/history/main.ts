// The script of the report on an imported history that has no timestamps.

import { enableCopying } from '../clipboard.ts';
import { enableRows } from '../report/rows.ts';

// Without timestamps there is no timeline and no chart, so only these controls are needed.
enableCopying();
enableRows();
