import { redact } from '../../base/secrets/secrets.ts';
import { type FailedRequest, failedRequests, isExpected } from '../../checker/health/failed-requests.ts';
import type { ClientCall } from '../monitors/call-monitor.ts';
import type { Run } from '../run-state.ts';

/** A client's call, and what it says about the system. */
export type Attempt = { readonly call: ClientCall } & (
  | { readonly result: 'served' | 'unsent' }
  | { readonly result: 'failed'; readonly failure: FailedRequest }
  | { readonly result: 'tolerated'; readonly dependsOnOthers: boolean }
);

export function failuresOf(attempts: readonly Attempt[]) {
  return attempts.filter((attempt) => attempt.result === 'failed');
}

/**
 * An operation is *served* if it succeeds or gets a normal refusal, such as a failed comparison. A
 * *tolerated* error neither adds to a streak nor ends it. Errors are tolerated if the system
 * declares them in `expectedErrors`, if other clients may have caused them, for example by holding
 * a lock, or if the server closed an idle connection.
 */
export function toAttempt(run: Run, call: ClientCall): Attempt {
  const { completion, outcome } = call;
  if (outcome !== 'failed') {
    return { call, result: outcome === 'unsent' ? outcome : 'served' };
  }
  const failure = toFailedRequest(run, call);
  const isDeclared = isExpected(failure, run.options.system.expectedErrors);
  // Some normal refusals, such as "session expired", are recorded as `info`. To recognize them,
  // classify the error as if it were a `fail`.
  const isRefusal = run.traits.outcomeOf({ ...completion, type: 'fail' }) === 'declined';
  const dependsOnOthers = isRefusal || (failure.kind === 'timeout' && failure.mayBlock);

  // A declared error counts as served, unless it is a timeout, a connection error or has an HTTP
  // status.
  if (isDeclared && failure.kind === 'other' && failure.status === undefined) {
    return { call, result: 'served' };
  }
  const isTolerated = isDeclared || dependsOnOthers || completion.error?.idleConnection;
  return isTolerated ? { call, result: 'tolerated', dependsOnOthers } : { call, result: 'failed', failure };
}

function toFailedRequest({ cluster, options, traits }: Run, call: ClientCall): FailedRequest {
  const { invocation, completion, node } = call;
  const request = {
    ...call,
    invocation: { ...invocation, index: 0 },
    completion: { ...completion, index: 0 },
    node: completion.node ?? node,
    mayBlock: traits.mayBlock(invocation),
  };
  // `expectedErrors` may also match the server's side of an error, such as what it logged.
  const serverErrors = options.system.expectedErrors.length > 0 ? cluster.inspector?.serverErrors(0) : undefined;
  return failedRequests([request], serverErrors, redact).toArray()[0]!;
}
