import type { Operation } from '../../history/operation.ts';

/**
 * The error code for operations that were abandoned before anything was sent to the system under
 * test.
 */
export const notSentCode = 'not-sent';

/**
 * Error codes caused by the harness or its machine rather than by the system under test, such as an
 * unknown hostname or too many open files.
 */
const harnessErrorCodes: ReadonlySet<string> = new Set([
  notSentCode,
  'client-closed',
  'not-supported',
  'EADDRNOTAVAIL',
  'EAI_AGAIN',
  'EMFILE',
  'ENFILE',
  'ENOBUFS',
  'ENOMEM',
  'ENOTFOUND',
  'ERR_MODULE_NOT_FOUND',
]);

/**
 * Whether an operation failed because of the harness or its machine. Such a failure says nothing
 * about the system under test.
 */
export function isUnsent({ type, error }: Pick<Operation, 'type' | 'error'>): boolean {
  return type !== 'ok' && error !== undefined && harnessErrorCodes.has(error.code);
}
