import { ChaosError } from '../../base/errors.ts';
import { RaftError } from '../errors.ts';

/** An error in a form that can be sent between threads. Copying an error object directly would lose its class and fields. */
export interface SerializedError {
  readonly code: string;
  readonly message: string;
  readonly remedy: string | undefined;
  readonly cause: unknown;
  /** The fields specific to `RaftError`; null for other errors. */
  readonly request: { readonly definite: boolean; readonly position: number | null } | null;
}

export function serializeError(error: ChaosError): SerializedError {
  const { code, message, remedy, cause } = error;
  const request = error instanceof RaftError ? { definite: error.definite, position: error.position } : null;
  return {
    code,
    message,
    remedy,
    request,
    cause: cause instanceof ChaosError ? serializeError(cause) : cloneCause(cause),
  };
}

export function deserializeError({ code, message, remedy, cause, request }: SerializedError): ChaosError {
  const options = { remedy, cause: isSerializedError(cause) ? deserializeError(cause) : cause };
  if (request === null) return new ChaosError(code, message, options);
  return new RaftError(code, message, request.definite, { ...options, position: request.position });
}

function isSerializedError(cause: unknown): cause is SerializedError {
  return typeof cause === 'object' && cause !== null && 'request' in cause;
}

/**
 * Clones an error's cause so that it can be sent to the other thread. Falls back to the cause's string form if it contains something that cannot be
 * cloned, such as a function.
 */
function cloneCause(cause: unknown): unknown {
  try {
    return structuredClone(cause);
  } catch {
    return String(cause);
  }
}
