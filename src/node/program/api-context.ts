import type { Clock } from '../../base/ports/clock.ts';
import type { ApiRequest, ApiResponse } from '../../base/ports/network.ts';
import { RaftError } from '../../raft/errors.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ChangeResult, ProcedureCall, ProcedureResult } from './commands.ts';
import type { NodeObserver } from './node-observer.ts';
import type { NodeState } from './node-state.ts';
import type { StateAccess } from './state-access.ts';
import type { TransactionPlanner } from './transaction-plan.ts';

/** The parts of a node that its client API uses. */
export interface ApiContext {
  readonly clock: Clock;
  readonly adminTimeoutMs: number;
  readonly onMembershipCall?: NodeObserver['onMembershipCall'] | undefined;
  readonly raft: Raft<ChangeResult>;
  readonly messages: StateAccess;
  readonly state: NodeState;
  readonly planTransaction: TransactionPlanner;
  readonly executeProcedure: ProcedureExecutor;
}

/**
 * Executes a stored procedure call, such as `counter.add`. Nodes normally use the function
 * `executeProcedure`. A planted bug can supply a faulty implementation instead.
 */
export type ProcedureExecutor = (context: ApiContext, call: ProcedureCall) => Promise<ProcedureResult>;

/** Handles a request. A thrown RaftError becomes an error response. */
export type Route = (context: ApiContext, request: ApiRequest) => Promise<ApiResponse>;

export function queryOf(path: string): URLSearchParams {
  return new URLSearchParams(path.split('?', 2)[1]);
}

/** Runs `query` on a state that is recent enough for a linearizable read. */
export async function readState<Value>({ messages }: ApiContext, query: () => Value): Promise<Value> {
  try {
    return await messages.read(query);
  } catch (error) {
    // A read never has side effects, so mark the error as definite, meaning that the request had no
    // effect.
    throw error instanceof RaftError ? new RaftError(error.code, error.message, true) : error;
  }
}

/** The body of an error response (status 400 or above). */
export interface ApiError {
  readonly error: { readonly code: string; readonly message: string; readonly definite: boolean };
}

/** Creates the response for a refused request, which definitely had no effect. */
export function rejection(status: number, code: string, message: string): ApiResponse {
  return { status, body: { error: { code, message, definite: true } } satisfies ApiError };
}

export function okResponse(body: unknown): ApiResponse {
  return { status: 200, body };
}

export function errorResponse({ statusCode, code, message, definite }: RaftError): ApiResponse {
  return { status: statusCode, body: { error: { code, message, definite } } satisfies ApiError };
}
