import type { ReportData } from '../../report/page-data.ts';
import { pageData } from '../dom.ts';

export const data = pageData<ReportData>();

/** Formats seconds with up to three decimals, such as `12.345 s`. */
export function formatSeconds(value: number): string {
  return `${Math.round(value * 1000) / 1000} s`;
}
