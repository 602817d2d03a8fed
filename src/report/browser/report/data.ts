import type { ReportData } from '../../page-data.ts';
import { pageData } from '../dom.ts';

/** The data of this report's charts and timeline. */
export const data = pageData<ReportData>();
