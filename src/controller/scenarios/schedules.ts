import type { ScenarioRun } from './scenario.ts';

/**
 * The schedule of a repeated fault, in seconds. It is shortened to fit a run that is shorter than
 * one period.
 */
export function repeatSchedule({ given }: ScenarioRun, every: number, duration: number) {
  const scale = given.timeLimitMs === undefined ? 1 : Math.min(1, given.timeLimitMs / 1000 / every);
  return { every: roundToMs(every * scale), for: roundToMs(duration * scale) };
}

/**
 * The schedule of a single fault, in seconds. It is shortened by `scale` if that is less than 1.
 */
export function oneShotSchedule(scale: number, at: number, duration: number) {
  return { at: roundToMs(at * Math.min(1, scale)), for: roundToMs(duration * Math.min(1, scale)) };
}

function roundToMs(seconds: number): number {
  return Math.floor(seconds * 1000) / 1000;
}
