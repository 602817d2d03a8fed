import { getHeapStatistics } from 'node:v8';

/**
 * How much long-lived data the heap can hold. V8 tells only the sum of both generations' limits,
 * which is far off if the old one is small.
 */
export function heapLimitBytes(): number {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ');
  const limitMiB = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1];
  return Number(limitMiB) * 2 ** 20 || getHeapStatistics().heap_size_limit;
}
