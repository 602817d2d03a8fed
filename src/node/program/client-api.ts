// The built-in node's HTTP API; `routes`, at the end, lists it. A route validates its request, and
// then either replicates a command through the log or reads the local state.

import { assert } from '../../base/assert.ts';
import { asChaosError } from '../../base/errors.ts';
import { type ApiHandler, type ApiRequest, type ApiResponse, rejectionResponse } from '../../base/ports/network.ts';
import { RaftError } from '../../raft/errors.ts';
import { errorResponse, okResponse } from '../probe/responses.ts';
import { probeRoutes } from '../probe/routes.ts';
import { type ApiContext, type ProcedureExecutor, queryOf, type Route, readState } from './api-context.ts';
import { type Change, encodeCommand, isScalar, type MicroOperation } from './commands.ts';
import type { NodeObserver } from './node-observer.ts';
import { procedures } from './procedures.ts';

/**
 * A node's client API: JSON over HTTP, designed to be usable by hand as well (src/node/README.md).
 *
 * An error response has a status of 400 or above and the body
 * `{"error":{"code","message","definite"}}`. If `definite` is true, the request did not take effect
 * and never will.
 */
export function clientApi(
  context: ApiContext,
  onFatalError: (error: Error) => void,
  observer: NodeObserver | null = null,
): ApiHandler {
  return async (request, respond) => {
    // Wrap the response in `clock.promise` so that a simulation knows about it. The simulation lets
    // code that awaits such a promise run before it advances virtual time. It does not wait for an
    // ordinary promise.
    const response = context.clock.promise<Promise<ApiResponse>>((resolve) =>
      resolve(handleRequest(context, request, observer)),
    );
    try {
      respond(await response);
    } catch (error) {
      onFatalError(asChaosError(error, 'client API'));
    }
  };
}

async function handleRequest(
  context: ApiContext,
  request: ApiRequest,
  observer: NodeObserver | null,
): Promise<ApiResponse> {
  const name = `${request.method} ${request.path.split('?', 1)[0]}`;
  const route = routes[name];
  if (route === undefined) {
    return rejectionResponse(404, 'not-found', `unknown route; expected one of ${Object.keys(routes).join(', ')}`);
  }

  const onCallEnd = observer?.onCall(name);
  try {
    const response = await route(context, request);
    onCallEnd?.(null);
    return response;
  } catch (error) {
    if (!(error instanceof RaftError)) {
      throw error;
    }
    onCallEnd?.(error);
    return errorResponse(error);
  }
}

/** The fields of a request's JSON body, which each route must validate. */
function fieldsOf(body: unknown): Readonly<Record<string, unknown>> {
  return (body ?? {}) as Record<string, unknown>;
}

function badRequest(message: string): ApiResponse {
  return rejectionResponse(400, 'bad-request', message);
}

const maxMessagesPerRead = 10_000;

/** `POST /sessions` opens a session for a client. */
const openSession: Route = async ({ raft }) => {
  const { id } = await raft.openSession();
  return okResponse({ session: id });
};

/**
 * `POST /broadcast` responds once the message is committed.
 *
 * To make retries safe, a client passes a `session` ID and the message's sequence `number`. The
 * message is then delivered only once. With `acknowledged`, the client guarantees not to resend any
 * message up to that number. It defaults to `number - 1`.
 */
const broadcast: Route = async ({ messages }, { body }) => {
  const { message, session, number, acknowledged } = fieldsOf(body);
  if (typeof message !== 'string' || !message.isWellFormed()) {
    return badRequest('expected {"message":"..."} with a well-formed string');
  }
  const payload = encodeCommand({ kind: 'message', text: message });
  if (session === undefined && number === undefined) {
    return okResponse({ message, position: await messages.broadcast(payload) });
  }

  if (typeof session !== 'number' || typeof number !== 'number') {
    return badRequest('expected {"message":"...","session":SESSION,"number":1}, then 2 and so on');
  }
  if (acknowledged !== undefined && typeof acknowledged !== 'number') {
    return badRequest('"acknowledged" must be a number: the highest sequence number that will not be resent');
  }
  const stamp = { session, sequence: number, acknowledged: acknowledged ?? number - 1 };
  const position = await messages.broadcast(payload, stamp);
  // Modify the arguments after the call, to test that the library has copied them.
  stamp.sequence++;
  payload.fill(0);
  return okResponse({ message, position });
};

/**
 * `GET /deliveries` returns messages that this node has applied. Other nodes may have applied more.
 */
const deliveries: Route = async ({ raft, state }, { path }) => {
  const text = queryOf(path).get('from') ?? '1';
  const from = Number(text);
  if (!Number.isSafeInteger(from) || from < 1) {
    return badRequest(`"from" must be a positive integer, got ${text}`);
  }
  const { self: node, boot } = raft.status();
  return okResponse({ node, boot, from, messages: state.messages(from, maxMessagesPerRead) });
};

/** `GET /end` is a linearizable read of the last message's position. */
const readEnd: Route = async (context) => {
  return await readState(context, () => okResponse({ position: context.state.position }));
};

/** `GET /read?key=KEY` is a linearizable read. */
const read: Route = async (context, { path }) => {
  const key = queryOf(path).get('key');
  if (key === null) {
    return badRequest('expected /read?key=KEY');
  }
  return await readState(context, () => okResponse({ key, value: context.state.value(key) }));
};

const write: Route = async (context, { body }) => {
  const { key, value } = fieldsOf(body);
  if (typeof key !== 'string' || !isScalar(value)) {
    return badRequest('expected {"key":"...","value":...} with a string, number, boolean or null');
  }
  return await replicateChange(context, { f: 'write', key, value });
};

/** `POST /cas` sets the key to `to` if its value is `from`. */
const cas: Route = async (context, { body }) => {
  const { key, from, to } = fieldsOf(body);
  if (typeof key !== 'string' || !isScalar(from) || !isScalar(to)) {
    const expected = 'expected {"key":"...","from":...,"to":...} with strings, numbers, booleans or null';
    return badRequest(expected);
  }
  return await replicateChange(context, { f: 'cas', key, from, to });
};

/** Replicates a write or a compare-and-set, and responds once this node has applied it. */
async function replicateChange({ messages }: ApiContext, update: Change & { readonly key: string }) {
  const { result } = await messages.apply(encodeCommand({ kind: 'change', change: update }));
  const isExpected = result.kind === 'mismatch' || result.kind === 'done';
  assert(isExpected, () => `unexpected result for this message: ${JSON.stringify(result)}`);
  return result.kind === 'mismatch'
    ? rejectionResponse(409, 'cas-mismatch', `${update.key} was ${JSON.stringify(result.actual)}`)
    : okResponse({ key: update.key });
}

/**
 * `POST /txn` executes a transaction, and returns its operations with the values read. A
 * transaction that writes is normally one log entry, but a planted bug may plan it as several.
 */
const transact: Route = async (context, { body }) => {
  const { operations } = fieldsOf(body);
  if (!isTransaction(operations)) {
    return badRequest('expected {"operations":[["append","key",value],["w","key",value],["r","key",null],...]}');
  }

  const { messages, state, planTransaction } = context;
  const plan = planTransaction(operations, state.lists);
  if (plan.kind === 'read') {
    return await readState(context, () => okResponse({ operations: state.lists.preview(operations) }));
  }

  const results: MicroOperation[] = [];
  for (const part of plan.changes) {
    const change = { f: 'txn', operations: part } as const;
    const { result } = await messages.apply(encodeCommand({ kind: 'change', change }));
    const isExpected = result.kind === 'transaction' && matchesRequest(part, result.operations);
    assert(isExpected, () => `unexpected result for this message: ${JSON.stringify(result)}`);
    results.push(...result.operations);
  }
  return okResponse({ operations: plan.buildResponse(results) });
};

function matchesRequest(requested: readonly MicroOperation[], results: readonly MicroOperation[]): boolean {
  return (
    requested.length === results.length &&
    requested.every(([f, key], index) => results[index]?.[0] === f && (f === 'rp' || results[index][1] === key))
  );
}

function isTransaction(value: unknown): value is readonly MicroOperation[] {
  return Array.isArray(value) && value.length > 0 && value.every(isMicroOperation);
}

function isMicroOperation(value: unknown): value is MicroOperation {
  if (!Array.isArray(value) || value.length !== 3) {
    return false;
  }
  const [f, key, argument] = value as readonly unknown[];
  if (f === 'rp') {
    const ranges = fieldsOf(key);
    return isRange(ranges['key'], 'string') && isRange(ranges['value'], 'number') && argument === null;
  }
  if (typeof key !== 'string') {
    return false;
  }
  if (f === 'r' || f === 'delete') {
    return argument === null;
  }
  return (f === 'append' || f === 'w' || f === 'insert') && isScalar(argument);
}

function isRange(value: unknown, type: 'string' | 'number'): boolean {
  return Array.isArray(value) && value.length === 2 && value.every((bound) => typeof bound === type);
}

/** `POST /call` runs a stored procedure. */
const call: Route = async (context, { body }) => {
  const { procedure: name, key = '', argument = null } = fieldsOf(body);
  const procedure = typeof name === 'string' && Object.hasOwn(procedures, name) ? procedures[name] : undefined;
  if (procedure === undefined) {
    return badRequest(`expected a procedure: ${Object.keys(procedures).join(', ')}`);
  }
  if (typeof key !== 'string' || !procedure.isValidArgument(argument)) {
    return badRequest(`${name} expects a string as "key", and ${procedure.argumentDescription} as "argument"`);
  }

  const result = await context.executeProcedure(context, { procedure: String(name), key, argument });
  return result.kind === 'value'
    ? okResponse({ value: result.value })
    : rejectionResponse(409, result.code, result.message);
};

/**
 * Executes a procedure call. Changes go through the log. Queries are served from this node's state
 * once it has applied everything committed before the call.
 */
export const executeProcedure: ProcedureExecutor = async (context, procedureCall) => {
  if (procedures[procedureCall.procedure]?.isMutation === false) {
    return await readState(context, () => context.state.call(procedureCall));
  }
  const change = { f: 'call', ...procedureCall } as const;
  const { result } = await context.messages.apply(encodeCommand({ kind: 'change', change }));
  assert(result.kind === 'called', 'a procedure call must have a result of kind "called"');
  return result.result;
};

export const routes: Readonly<Record<string, Route>> = {
  'POST /broadcast': broadcast,
  'POST /sessions': openSession,
  'GET /deliveries': deliveries,
  'GET /end': readEnd,
  'POST /write': write,
  'POST /cas': cas,
  'GET /read': read,
  'POST /txn': transact,
  'POST /call': call,
  ...probeRoutes,
};
