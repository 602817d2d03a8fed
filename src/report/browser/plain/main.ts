// The script of a page without charts, such as that of a project's first nightly run.

import { enableCopying } from '../clipboard.ts';
import { enablePrintMode } from '../print.ts';

enableCopying();
enablePrintMode();
