import { present } from '../base/assert.ts';
import { messageOf } from '../base/errors.ts';
import type { Clock, Timer } from '../base/ports/clock.ts';
import { recordOf } from '../base/value-checks.ts';
import type { OperationError } from '../history/operation.ts';
import { notSentCode } from '../history/operation-traits.ts';
import { type Client, type Completion, isRefused, type LoggedRequest, leaderHintOf } from '../system/tested-node.ts';
import type { ClosableClient } from '../system/typed-clients.ts';
import { type CallDetails, detectClientBug, type WorkingOperations } from './client-bugs.ts';
import { PartialFailure } from './results.ts';
import { VersionedResult } from './versioned-results.ts';
import type { Workload } from './workload.ts';

export interface TypedClientDeps {
  readonly clock: Clock;
  readonly node: string;
  readonly timeoutMs: number;
  readonly open: () => object | Promise<object>;
  /** Called with the open client before each of its operations, whose name is `f`. */
  readonly onOpen?: (client: object, f: string) => void;
  /**
   * Whether the client's program is still starting. Applies only to clients that run as separate
   * programs.
   */
  readonly isStarting?: () => boolean;
  /**
   * The total time lost to machine overload so far, in milliseconds. Operation time limits are
   * extended accordingly.
   */
  readonly lostMs?: () => number;
  /**
   * The HTTP requests that the client has sent during the current operation. The list is cleared
   * before each operation.
   */
  readonly requests?: LoggedRequest[];
  /**
   * Tracks which operations have ever succeeded in this run. Its `attribute` method uses that to
   * blame an error either on a bug in the client's code or on a bad response from the system.
   */
  readonly working?: WorkingOperations;
}

/**
 * The number of operations that may time out waiting for the same connection before a new
 * connection is opened.
 */
const maxConnectTimeouts = 3;

const safeMethods = ['GET', 'HEAD', 'OPTIONS'];

/**
 * Adapts a system's promise-based client to the harness's callback interface.
 *
 * The client is opened on its first operation. If opening fails or takes longer than `timeoutMs`,
 * that operation definitely fails, because it was never sent. A slow attempt to open is not
 * cancelled, so the next operation waits for it instead of starting another.
 *
 * An operation that was sent but times out has an unknown outcome, even if its promise settles
 * later. On a busy machine, the time limit is extended by up to a factor of two.
 */
export function typedClient(workload: Workload, deps: TypedClientDeps): Client {
  const { clock, node, timeoutMs, isStarting = () => false, requests = [] } = deps;
  const connection = new LazyConnection(deps.open);

  const giveUpConnecting = (): OperationError => {
    if (isStarting()) {
      return { code: notSentCode, message: `the client program for ${node} has not started yet` };
    }
    connection.countTimeout();
    return { code: 'timeout', message: `creating the client for ${node} took more than ${timeoutMs} ms` };
  };

  return {
    invoke: (invocation, done, spentMs = 0) => {
      const call = present(
        workload.operations[invocation.f],
        `the workload ${workload.name} has no operation ${invocation.f}`,
      );

      // The result and the timeout race to settle the operation.
      let isSettled = false;
      let isSent = false;
      const settle = (completion: Completion, leaderHint?: string, details?: CallDetails): void => {
        if (!isSettled) {
          isSettled = true;
          timer.cancel();
          done(deps.working?.attribute(invocation, completion, details) ?? completion, leaderHint);
        }
      };
      const timer = startTimeout(deps, spentMs, () => {
        if (isSent) {
          const message = `${node} did not respond within ${timeoutMs} ms`;
          settle({ type: 'info', error: { code: 'timeout', message } });
        } else {
          settle({ type: 'fail', error: giveUpConnecting() });
        }
      });

      const send = async (client: ClosableClient): Promise<void> => {
        deps.onOpen?.(client, invocation.f);
        if (isSettled) {
          return;
        }
        isSent = true;
        requests.length = 0;
        const target = { key: String(invocation.key), node };
        const { completion, leaderHint, thrown } = await toCompletion(
          () => call(client, invocation.value, target),
          requests,
        );
        settle(completion, leaderHint, { thrown, usedNode: requests.length > 0 });
      };

      // Create the promise through the clock, so that virtual time does not advance until the
      // chained callbacks have run.
      clock
        .promise<void>((resolve) => resolve())
        .then(() => connection.get())
        .then(send, (thrown: unknown) =>
          settle({ type: 'fail', error: toOperationError(thrown) }, leaderHintOf(thrown)),
        );
    },
    get failedToConnect() {
      return connection.hasFailed;
    },
    close: () => connection.close(),
  };
}

/** A system's client, which is opened on first use, and again after a failure or `close`. */
class LazyConnection {
  /** Whether the latest attempt to open the client has failed. */
  hasFailed = false;
  readonly #open: TypedClientDeps['open'];
  #client: Promise<ClosableClient> | null = null;
  #timeoutCount = 0;

  constructor(open: TypedClientDeps['open']) {
    this.#open = open;
  }

  async get(): Promise<ClosableClient> {
    this.#client ??= Promise.resolve().then(this.#open);
    this.hasFailed = false;
    try {
      return await this.#client;
    } catch (error) {
      this.hasFailed = true;
      this.#client = null;
      throw error;
    }
  }

  /** Notes that an operation has timed out while it waited for `get`. */
  countTimeout(): void {
    this.#timeoutCount += 1;
    if (this.#timeoutCount === maxConnectTimeouts) {
      this.close();
    }
  }

  close(): void {
    this.#client?.then((client) => client.close?.()).catch(() => undefined);
    this.#client = null;
    this.#timeoutCount = 0;
  }
}

/**
 * Calls `onTimeout` when an operation's time is up. `spentMs` is the time that the operation has
 * already spent on other nodes, which turned out not to be the leader.
 */
function startTimeout(
  { clock, timeoutMs, lostMs = () => 0 }: TypedClientDeps,
  spentMs: number,
  onTimeout: () => void,
): Timer {
  const beginNs = clock.nowNs();
  const lostBeforeMs = lostMs();
  let timer = clock.setTimer(Math.max(0, timeoutMs - spentMs), () => {
    // Extend the time limit if this process was delayed, because the response may have arrived
    // but not been read yet.
    const overdueMs = (clock.nowNs() - beginNs) / 1e6 + spentMs - timeoutMs;
    const delayedMs = Math.max(overdueMs, lostMs() - lostBeforeMs);
    const extensionMs = Math.min(delayedMs, timeoutMs);
    if (extensionMs > 0) {
      timer = clock.setTimer(extensionMs, onTimeout);
    } else {
      onTimeout();
    }
  });
  return { cancel: () => timer.cancel() };
}

/** Performs an operation. An error leaves its outcome unknown, unless the error is a refusal. */
async function toCompletion(
  call: () => Promise<unknown>,
  requests: readonly LoggedRequest[],
): Promise<{ readonly completion: Completion; readonly leaderHint?: string | undefined; readonly thrown?: unknown }> {
  try {
    return { completion: toSuccess(await call()) };
  } catch (thrown) {
    // An operation of several steps has failed midway, and supplies its own outcome and results.
    if (thrown instanceof PartialFailure) {
      const { type, value, cause } = thrown;
      return {
        completion: { type, value, error: withResponse(toOperationError(cause), cause, requests) },
        thrown: cause,
      };
    }

    const error = withResponse(toOperationError(thrown), thrown, requests);
    if (!isRefused(thrown)) {
      return { completion: { type: 'info', error }, thrown };
    }

    const leaderHint = leaderHintOf(thrown);
    if (!mayHaveTakenEffect(requests, { isNotLeader: leaderHint !== undefined })) {
      return { completion: { type: 'fail', error }, leaderHint, thrown };
    }
    const message = `${error.message}, but an earlier request of the same operation may have taken effect`;
    return { completion: { type: 'info', error: { ...error, message, refused: true } } };
  }
}

/**
 * If a 5xx response caused the error, adds its status and request. The harness does not see the
 * requests of `fetch` and other HTTP libraries, so it also looks for a status in the thrown error
 * and its message.
 */
function withResponse(error: OperationError, thrown: unknown, requests: readonly LoggedRequest[]): OperationError {
  const inMessage = /\b(?:status|status code|HTTP) (\d{3})\b/.exec(error.message)?.[1];
  const status = [recordOf(thrown)['status'], requests.at(-1)?.status, Number(inMessage)].find(
    (candidate): candidate is number => typeof candidate === 'number' && candidate >= 400 && candidate < 600,
  );
  if (status === undefined || status < 500) {
    return error;
  }
  const sent = requests.findLast((request) => request.status === status);
  return { ...error, status, request: sent && `${sent.method} ${sent.path}` };
}

function toSuccess(result: unknown): Completion {
  if (result instanceof VersionedResult) {
    return { ...toSuccess(result.value), version: result.version };
  }
  return result === undefined ? { type: 'ok' } : { type: 'ok', value: result };
}

/**
 * Whether an operation may have taken effect although its last HTTP request was refused. There are
 * three such cases:
 * - An earlier request has an unknown outcome, as in a client that retries after a timeout.
 * - An earlier request succeeded, and the last one could not be sent.
 * - An earlier write succeeded, and the node then answered that it is not the leader.
 */
function mayHaveTakenEffect(requests: readonly LoggedRequest[], { isNotLeader }: { isNotLeader: boolean }): boolean {
  const earlier = requests.slice(0, -1);
  if (earlier.some(({ outcome }) => outcome === 'unknown')) {
    return true;
  }

  const succeeded = earlier.filter(({ outcome }) => outcome === 'succeeded');
  if (requests.at(-1)?.outcome === 'not-sent' && succeeded.length > 0) {
    return true;
  }
  return isNotLeader && succeeded.some(({ method }) => !safeMethods.includes(method));
}

/**
 * Extracts an error's message and code. The code comes from the database driver, if it provides
 * one. The report groups errors by this code.
 */
function toOperationError(thrown: unknown): OperationError {
  const bug = detectClientBug(thrown);
  if (bug !== null) {
    return bug;
  }
  const message = messageOf(thrown);
  // `idleConnection` marks a failure on an idle keep-alive connection, which servers may close.
  const { code, idleConnection } = recordOf(thrown);
  const error = { code: typeof code === 'string' && code !== '' ? code : 'client-error', message };
  return idleConnection === true ? { ...error, idleConnection } : error;
}
