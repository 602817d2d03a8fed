import type { ApiResponse } from '../../base/ports/network.ts';
import type { RaftError } from '../../raft/errors.ts';

/**
 * The body of an error response (status 400 or above). `definite` is true if the request did not
 * and will never take effect.
 */
export interface ApiError {
  readonly error: { readonly code: string; readonly message: string; readonly definite: boolean };
}

export function okResponse(body: unknown): ApiResponse {
  return { status: 200, body };
}

export function errorResponse({ statusCode, code, message, definite }: RaftError): ApiResponse {
  return { status: statusCode, body: { error: { code, message, definite } } satisfies ApiError };
}
