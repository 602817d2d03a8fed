import { UsageError } from '../base/errors.ts';
import { isRecord } from '../base/value-checks.ts';
import type { NemesisSpec } from './nemesis.ts';

/**
 * A nemesis and its options as an object, which the API and the configuration accept.
 * Times are either numbers of seconds or strings such as `500ms`. `raft-chaos list nemeses` lists
 * the options.
 *
 * Example: `{ nemesis: 'kill', nodes: ['n2'], at: 12, for: 2 }`
 */
export interface FaultInput {
  readonly nemesis?: string;
  readonly at?: number | string;
  readonly for?: number | string;
  readonly [option: string]: number | string | readonly string[] | undefined;
}

/**
 * Converts a fault such as `{ nemesis: 'kill', nodes: ['n2'] }`. Throws a UsageError that begins
 * with `label` if it is malformed.
 */
export function parseFault(fault: unknown, label: string): NemesisSpec {
  const usageError = (problem: string) =>
    new UsageError('bad-schedule', `${label} ${problem}`, {
      remedy: 'Write each fault as { "nemesis": "kill", "target": "leader", "at": 5, "for": 2 } (in seconds).',
    });

  if (!isRecord(fault)) {
    throw usageError('is not an object');
  }
  const { nemesis: name, ...options } = fault;
  if (typeof name !== 'string') {
    throw usageError('has no "nemesis"');
  }

  const entries = Object.entries(options).flatMap(([option, value]) => {
    if (value === undefined) {
      return [];
    }
    const text = Array.isArray(value) ? value.join('+') : String(value);
    // The value must also be expressible in `--nemesis`, where these characters are separators.
    if (/[:,=]/.test(text) || value === null || isRecord(value)) {
      throw usageError(`has an invalid "${option}": ${JSON.stringify(value)}`);
    }
    return [[option, text]];
  });
  return { name, options: Object.fromEntries(entries) };
}
