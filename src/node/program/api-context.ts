import type { ApiRequest, ApiResponse } from '../../base/ports/network.ts';
import { RaftError } from '../../raft/errors.ts';
import type { ProbeContext } from '../probe/context.ts';
import type { ChangeResult, ProcedureCall, ProcedureResult } from './commands.ts';
import type { NodeState } from './node-state.ts';
import type { StateAccess } from './state-access.ts';
import type { TransactionPlanner } from './transaction-plan.ts';

/** The parts of a node that its client API uses. */
export interface ApiContext extends ProbeContext<ChangeResult> {
  /** Broadcasts messages and performs linearizable reads through Raft. */
  readonly messages: StateAccess;
  /** This node's copy of the replicated data. */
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
