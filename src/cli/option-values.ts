import { bytesType, integerType, parseOption } from '../base/options.ts';

export function parseIntegerOption(flag: string, text: string, min: number, max?: number): number {
  return parseOption(flag, integerType(min, max), text);
}

export function parseMemoryBytes(text: string): number {
  return parseOption('--memory', bytesType, text);
}
