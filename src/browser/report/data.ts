import type { ReportData } from '../../report/page-data.ts';
import { pageData } from '../dom.ts';

export const data = pageData<ReportData>();
