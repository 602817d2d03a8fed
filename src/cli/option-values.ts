import { integerType, parseOption } from '../base/options.ts';

export function parseIntegerOption(flag: string, text: string, min: number, max?: number): number {
  return parseOption(flag, integerType(min, max), text);
}
