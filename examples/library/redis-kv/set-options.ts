import type { Condition, Expiry, Write } from './commands.ts';

/** A malformed command. The messages are the same as in Redis. */
export class CommandError extends Error {}

export function invalidExpireError(command: string): CommandError {
  return new CommandError(`invalid expire time in '${command}' command`);
}

const maxInt64 = 2n ** 63n - 1n;

/**
 * Parses a 64-bit integer like Redis: without spaces, plus sign or leading zeros. Null for anything
 * else.
 */
export function parseInteger(text: string): bigint | null {
  if (text.length > 20 || !/^(0|-?[1-9]\d*)$/.test(text)) {
    return null;
  }
  const value = BigInt(text);
  return isInt64(value) ? value : null;
}

export function isInt64(value: bigint): boolean {
  return value >= -maxInt64 - 1n && value <= maxInt64;
}

export function requireInteger(text: string): bigint {
  const value = parseInteger(text);
  if (value === null) {
    throw new CommandError('value is not an integer or out of range');
  }
  return value;
}

/**
 * SET key value [NX | XX | IFEQ value] [GET] [EX seconds | PX milliseconds | EXAT second | PXAT
 * millisecond | KEEPTTL], in any order. IFEQ comes from Valkey 8.1 and is a compare-and-set: it
 * only sets the key if it currently has this value.
 */
export function setCommand([key = '', value = '', ...options]: readonly string[]): Write {
  let condition: Condition = { type: 'none' };
  let expiry: Expiry = { type: 'never' };
  let returnsOld = false;
  const args = options.values();
  for (const arg of args) {
    const option = arg.toUpperCase();
    const found = { condition: parseCondition(option, args), expiry: parseExpiry(option, args) };
    if (found.condition !== null && condition.type === 'none') {
      condition = found.condition;
    } else if (found.expiry !== null && expiry.type === 'never') {
      expiry = found.expiry;
    } else if (option === 'GET') {
      returnsOld = true;
    } else {
      throw new CommandError('syntax error');
    }
  }
  return { type: 'set', key, value, condition, expiry, returnsOld };
}

function parseCondition(option: string, args: Iterator<string, undefined>): Condition | null {
  switch (option) {
    case 'NX':
      return { type: 'absent' };
    case 'XX':
      return { type: 'present' };
    case 'IFEQ':
      return { type: 'equal', value: nextArg(args) };
    default:
      return null;
  }
}

function parseExpiry(option: string, args: Iterator<string, undefined>): Expiry | null {
  switch (option) {
    case 'KEEPTTL':
      return { type: 'as-before' };
    case 'EX':
      return { type: 'after', ms: timeMs(nextArg(args), 1000) };
    case 'PX':
      return { type: 'after', ms: timeMs(nextArg(args), 1) };
    case 'EXAT':
      return { type: 'at', ms: timeMs(nextArg(args), 1000) };
    case 'PXAT':
      return { type: 'at', ms: timeMs(nextArg(args), 1) };
    default:
      return null;
  }
}

function nextArg(args: Iterator<string, undefined>): string {
  const { value } = args.next();
  if (value === undefined) {
    throw new CommandError('syntax error');
  }
  return value;
}

function timeMs(text: string, unitMs: number): number {
  const ms = Number(requireInteger(text)) * unitMs;
  if (ms <= 0 || !Number.isSafeInteger(ms)) {
    throw invalidExpireError('set');
  }
  return ms;
}
