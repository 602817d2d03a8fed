import { recordOf } from '../../base/value-checks.ts';
import type { OperationError } from '../operation.ts';
import { bigintReplacer } from './json.ts';

/**
 * Converts an error from another tool's history to `{ code, message }`. Accepts Jepsen's
 * `:timeout`, `[:not-found "requested lease not found"]`, Maelstrom's `[14 "abort"]` or any other
 * value.
 */
export function normalizeError(error: unknown): OperationError {
  if (isError(error)) {
    return error;
  }
  const [code, text] = Array.isArray(error) ? (error as readonly unknown[]) : [error, error];
  const isCode = typeof code === 'string' || typeof code === 'number';
  const hasSingleMessage = !Array.isArray(error) || error.length === 2;
  return {
    code: isCode ? String(code) : 'error',
    message: hasSingleMessage && typeof text === 'string' ? text : quoteValue(error),
  };
}

export function isError(error: unknown): error is OperationError {
  const { code, message } = recordOf(error);
  return typeof code === 'string' && typeof message === 'string';
}

/** Formats a value for use in an error message. */
export function quoteValue(value: unknown): string {
  const text = value === undefined ? 'nothing' : JSON.stringify(value, bigintReplacer);
  return text.length > 80 ? `${text.slice(0, 77)}...` : text;
}
