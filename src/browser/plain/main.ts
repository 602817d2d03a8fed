import { enableCopying } from '../clipboard.ts';
import { enablePrintMode } from '../print.ts';

enableCopying();
enablePrintMode();
