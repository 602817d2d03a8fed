// The API for a system's clients: `TestedNode`, their handle on a node, and the errors by which
// they say what is known about a failed operation (`Refused`, `NotLeader`).

import { shortenError } from '../base/error-text.ts';
import { type Callback, ChaosError, type Outcome } from '../base/errors.ts';
import type { Clock } from '../base/ports/clock.ts';
import type { Address, ApiRequest, ApiResponse } from '../base/ports/network.ts';
import { noteRequest, redact } from '../base/secrets/secrets.ts';
import type { Operation } from '../history/operation.ts';

const maxStderrChars = 500;

/** A node in a running cluster, as passed to a system's functions and clients. */
export class TestedNode {
  readonly name: string;
  readonly #access: NodeAccess;
  readonly #timeoutMs: number;
  readonly #requests: LoggedRequest[] | undefined;
  #route: Route;

  /**
   * `timeoutMs` is the time limit for HTTP responses. Clients and final checks pass `requests`, a
   * list to which each request is appended. `isObserver` marks requests that only watch the node. A
   * simulation sends those from a separate host, so that they do not change the clients' latencies.
   */
  constructor(name: string, access: NodeAccess, timeoutMs: number, requests?: LoggedRequest[], isObserver = false) {
    this.name = name;
    this.#access = access;
    this.#timeoutMs = timeoutMs;
    this.#requests = requests;
    this.#route = { isObserver };
  }

  /**
   * The host name or IP address that clients connect to. Other nodes use `NodeDescriptor.host`
   * instead.
   */
  get host(): string {
    return this.#access.clientAddress(this.name).host;
  }

  /**
   * The port that clients connect to. It maps to the port in the system's definition, but may have
   * a different number.
   */
  get port(): number {
    return this.#access.clientAddress(this.name).port;
  }

  /**
   * Resolves to the address at which clients can reach another port on `node`, which defaults to
   * this node. Drivers need this when a server redirects them to another node, because the address
   * that the server advertises may be unreachable.
   */
  mappedAddress(port: number, node = this.name): Promise<Address> {
    return this.#access.reachableAddress(node, port);
  }

  /**
   * Returns a handle on a dependency, such as a database or the stand-in for `api.stripe.com`.
   * Faults do not affect requests through this handle. Throws if no dependency has this name.
   */
  dependency(name: string): TestedNode {
    const { nodes = [] } = this.#access;
    if (nodes.includes(name)) {
      return new TestedNode(name, this.#access, this.#timeoutMs, this.#requests, this.#route.isObserver);
    }
    throw new Error(`there is no dependency ${name}; choose among ${nodes.join(', ')}`);
  }

  /** Returns a handle whose HTTP requests go to another port of this node. */
  atPort(port: number): Pick<TestedNode, 'get' | 'post' | 'put' | 'patch' | 'delete' | 'request'> {
    const other = new TestedNode(this.name, this.#access, this.#timeoutMs, this.#requests);
    other.#route = { ...this.#route, port };
    return other;
  }

  /** Sends an HTTP GET request. Resolves and rejects like `post`. */
  get<Body>(path: string, headers?: ApiRequest['headers']): Promise<Body> {
    return this.#send(toRequest('GET', path, undefined, headers), this.#jsonOf<Body>);
  }

  /**
   * Sends an HTTP POST request, with a body as for `request`. Resolves to the parsed JSON of the
   * response. Rejects with `Refused` if nothing was sent, with a `ResponseError` if the status is
   * not 2xx, and otherwise with the underlying error, such as a timeout.
   *
   * Clients and final checks must not mistake a login page for a success. For them, a response that
   * is not JSON rejects with the code `bad-response`. An empty body, `OK`, `Created` and `Accepted`
   * are allowed, unless the content type claims JSON. In a system's other functions, such as
   * `ready`, a response that is not JSON resolves to its text.
   */
  post<Body>(path: string, body: unknown, headers?: ApiRequest['headers']): Promise<Body> {
    return this.#send(toRequest('POST', path, body, headers), this.#jsonOf<Body>);
  }

  /** Sends an HTTP PUT request. Resolves and rejects like `post`. */
  put<Body>(path: string, body: unknown, headers?: ApiRequest['headers']): Promise<Body> {
    return this.#send(toRequest('PUT', path, body, headers), this.#jsonOf<Body>);
  }

  /** Sends an HTTP PATCH request. Resolves and rejects like `post`. */
  patch<Body>(path: string, body: unknown, headers?: ApiRequest['headers']): Promise<Body> {
    return this.#send(toRequest('PATCH', path, body, headers), this.#jsonOf<Body>);
  }

  /** Sends an HTTP DELETE request. Resolves and rejects like `post`. */
  delete<Body>(path: string, headers?: ApiRequest['headers']): Promise<Body> {
    return this.#send(toRequest('DELETE', path, undefined, headers), this.#jsonOf<Body>);
  }

  /**
   * Sends an HTTP request with any method, and resolves to the response whatever its status, so the
   * caller must check that. Redirects are not followed. Rejects with `Refused` if nothing was sent,
   * and otherwise with the underlying error, such as a timeout or malformed JSON.
   *
   * `body` is sent as JSON, or as a form if it is a `URLSearchParams`. Bytes are sent as they are,
   * and so is a string with a `content-type` other than JSON. Throws for a `FormData` or `Blob`.
   */
  request<Body>(
    method: string,
    path: string,
    body?: unknown,
    headers?: ApiRequest['headers'],
  ): Promise<HttpResponse<Body>> {
    return this.#send(toRequest(method.toUpperCase(), path, body, headers), toHttpResponse<Body>);
  }

  /**
   * Runs a program with its arguments in the node's container, without a shell, and resolves to its
   * standard output. Rejects with the code `command-failed`, the exit status and the standard error
   * if it fails, and also if the node is down or time runs out. A simulation has no commands.
   */
  async exec(command: readonly string[]): Promise<string> {
    if (this.#access.exec === undefined) {
      throw new ChaosError('not-simulated', `node.exec cannot run ${command[0]} in a simulation`);
    }
    const { status, stdout, stderr } = await this.#access.exec(this.name, command, this.#timeoutMs);
    if (status !== 0) {
      const reason = shortenError(stderr.trim() || stdout.trim(), maxStderrChars);
      throw new ChaosError('command-failed', `${command[0]} exited with status ${status}: ${reason}`);
    }
    return stdout;
  }

  /**
   * Creates a promise, like `new Promise`. In a simulation, virtual time does not advance until the
   * code awaiting the promise has run.
   */
  promise<Value>(executor: (resolve: (value: Value) => void) => void): Promise<Value> {
    return this.#access.clock.promise(executor);
  }

  /**
   * Sends a request, and logs what is known about its effect. `read` makes a result of the
   * response.
   */
  async #send<Result>(
    request: ApiRequest,
    read: (response: ApiResponse, requestLine: string, logged: LoggedRequest) => Result,
  ): Promise<Result> {
    noteRequest(request.path, request.headers);
    const logged: LoggedRequest = { method: request.method, path: request.path, outcome: 'unknown' };
    this.#requests?.push(logged);
    const outcome = await this.promise<Outcome<ApiResponse>>((resolve) =>
      this.#access.call(this.name, request, this.#timeoutMs, resolve, this.#route),
    );

    if (!outcome.ok) {
      const { code, message } = outcome.error;
      if (code !== 'connection-refused') {
        throw outcome.error;
      }
      logged.outcome = 'not-sent';
      throw new Refused(message, code);
    }

    logged.status = outcome.value.status;
    logged.outcome = outcomeOfStatus(outcome.value.status);
    return read(outcome.value, `${request.method} ${request.path}`, logged);
  }

  /** Returns the body of a successful response, or throws as `post` describes. */
  readonly #jsonOf = <Body>(response: ApiResponse, requestLine: string, logged: LoggedRequest): Body => {
    const { status, headers, body, isRaw } = response;
    if (status < 200 || status > 299) {
      throw new ResponseError(requestLine, status, body);
    }
    // Only clients and final checks log their requests. `isRaw` means that the body is not JSON.
    const isResultChecked = this.#requests !== undefined;
    if (!isRaw || !isResultChecked) {
      return body as Body;
    }

    // Accept only a plain confirmation such as `OK`. Any other text could be a login page.
    const claimsJson = /json/i.test(headers?.['content-type'] ?? '');
    if (!claimsJson && /^(ok|created|accepted)?\s*$/i.test(String(body))) {
      return body as Body;
    }

    logged.outcome = 'unknown';
    const excerpt = JSON.stringify(redact(String(body)).slice(0, 60));
    throw new ChaosError(
      'bad-response',
      `${requestLine}: status ${status}, but ${excerpt} is not JSON; if that is intended, use node.request`,
    );
  };
}

/** What a response's status says about the effect of its request. */
function outcomeOfStatus(status: number): LoggedRequest['outcome'] {
  if (status >= 500) {
    return 'unknown';
  }
  const isRedirectAfterForm = status === 302 || status === 303;
  return status < 300 || isRedirectAfterForm ? 'succeeded' : 'rejected';
}

/** The response to `TestedNode.request`. */
export interface HttpResponse<Body = unknown> {
  readonly status: number;
  /** The headers by lowercase name. Several `set-cookie` headers are joined by newlines. */
  readonly headers: Readonly<Record<string, string>>;
  /**
   * The cookies that this response sets, as the `cookie` header of later requests:
   * `session=1; csrf=2`.
   */
  readonly cookie: string;
  /**
   * The parsed JSON, or else the text, or the bytes if they are not UTF-8. Null for HEAD and the
   * statuses 204 and 304.
   */
  readonly body: Body;
}

function toHttpResponse<Body>({ status, headers = {}, body }: ApiResponse): HttpResponse<Body> {
  // Each line is one cookie: `name=value`, and then its attributes after a semicolon.
  const cookies = headers['set-cookie']?.match(/^[^;\n]+/gm) ?? [];
  return { status, headers, cookie: cookies.join('; '), body: body as Body };
}

function toRequest(method: string, path: string, body: unknown, headers: ApiRequest['headers']): ApiRequest {
  if (body instanceof URLSearchParams) {
    return {
      method,
      path,
      body: String(body),
      headers: { 'content-type': 'application/x-www-form-urlencoded', ...headers },
    };
  }
  // These would be sent as `{}`. A simulated client has its own `FormData` class, so `instanceof`
  // would miss it.
  if (/FormData|Blob|File/.test(Object.prototype.toString.call(body))) {
    throw new Error(
      `${method} ${path}: cannot send ${body}; pass URLSearchParams or bytes, or use fetch with node.host and node.port`,
    );
  }
  return { method, path, ...(body !== undefined && { body }), ...(headers && { headers }) };
}

/**
 * An HTTP request of a client. Its outcome is `unknown` while it is pending, and after a timeout, a
 * lost connection or a 5xx status.
 */
export interface LoggedRequest {
  readonly method: ApiRequest['method'];
  readonly path: string;
  outcome: 'unknown' | 'not-sent' | 'succeeded' | 'rejected';
  status?: number;
}

/** Says where a request comes from, and where it goes. */
export interface Route {
  /** Whether the harness only observes the node, and does not act as a client. */
  readonly isObserver?: boolean;
  /** Whether a client of the workload sends it. Only those can be cut off from a node. */
  readonly isClient?: boolean;
  /** Defaults to the node's client port. */
  readonly port?: number;
  /** Whether the node owes no response once the request has timed out. */
  readonly mayHang?: boolean;
}

/** The cluster functions that a `TestedNode` uses. */
export interface NodeAccess {
  readonly nodes?: readonly string[];
  readonly clock: Clock;
  /** The address at which clients can currently reach the node. */
  clientAddress(node: string): Address;
  /** Resolves to the address at which clients can reach another port on the node. */
  reachableAddress(node: string, port: number): Promise<Address>;
  call(node: string, request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>, route?: Route): void;
  readonly exec?: ((node: string, command: readonly string[], timeoutMs: number) => Promise<CommandResult>) | undefined;
}

export interface CommandResult {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** An HTTP response with a non-2xx status. */
export class ResponseError extends Error {
  override readonly name = 'ResponseError';
  readonly status: number;
  readonly body: unknown;

  constructor(request: string, status: number, body: unknown) {
    super(`${request}: status ${status}, ${JSON.stringify(body)}`);
    this.status = status;
    this.body = body;
  }
}

/** An operation that a client is about to invoke. */
export type Invocation = Pick<Operation, 'f' | 'key' | 'value' | 'final'>;

/**
 * The outcome of an operation. `fail` means that it definitely had no effect. `info` means that it
 * may have taken effect, or may still do so. `node` is set if a `NotLeader` error redirected the
 * operation to another node.
 */
export type Completion = Pick<Operation, 'value' | 'error' | 'node' | 'version'> & {
  readonly type: 'ok' | 'fail' | 'info';
};

/**
 * A workload-independent client for one node. It wraps one of the system's typed clients
 * (typed-clients.ts).
 */
export interface Client {
  /**
   * Performs an operation. Calls `done` once with the outcome, but never before `invoke` has
   * returned. `leaderHint` is a string, possibly empty, if the operation failed with `NotLeader`
   * and is safe to repeat. `spentMs` is the part of the time limit that other nodes have used up.
   */
  invoke(invocation: Invocation, done: (completion: Completion, leaderHint?: string) => void, spentMs?: number): void;
  /** Whether the latest attempt to connect to the node has failed. */
  readonly failedToConnect?: boolean;
  close(): void;
}

/**
 * Thrown by a client when an operation definitely had no effect, because it was refused or never
 * sent. After any other error, the operation may have taken effect.
 */
export class Refused extends Error {
  override readonly name = 'Refused';
  /**
   * A stable name by which reports group errors, such as `serialization-failure`. Use the special
   * code `declined` when a healthy system refuses for a legitimate reason, such as insufficient
   * funds, and `conflict` when a concurrent operation has won. Such a refusal is not taken as a
   * sign that the system is unavailable.
   */
  readonly code: string;

  constructor(message: string, code = 'refused') {
    super(message);
    this.code = code;
  }
}

/**
 * Whether an error is a `Refused`. Compares the class name, because a user's module may have loaded
 * another copy of this package.
 */
export function isRefused(error: unknown): error is Refused {
  return error instanceof Error && error.name === 'Refused';
}

/**
 * Thrown by a client when its node did nothing because it is not the leader. The harness then
 * repeats the whole operation with the clients of other nodes. `hint` is the leader according to
 * the server: a node's name, host or `host:port`. A hint that matches no node is ignored.
 *
 * An operation goes to its own node first, then to the hinted node, the last known leader and the
 * remaining nodes. Each is tried at most once, and all attempts share one timeout. If no node is
 * the leader, the operation fails with `no-leader`.
 *
 * An operation is not repeated if one of its HTTP writes has succeeded, or if it is tied to its
 * node, like reading the messages that the node has delivered (`deliveries`) or releasing a lock.
 *
 * After the faults, every node must serve clients again. A follower that redirects passes this test
 * once the redirected operation succeeds and its `commitIndex`, if reported, has caught up.
 */
export class NotLeader extends Refused {
  readonly hint: string;

  constructor(hint?: string | null) {
    super(hint ? `not the leader, which is ${hint}` : 'not the leader', 'not-leader');
    this.hint = String(hint ?? '');
  }
}

/**
 * The hint of a `NotLeader`, or undefined for any other error. Like `isRefused`, it works across
 * copies of this package.
 */
export function leaderHintOf(error: unknown): string | undefined {
  return isRefused(error) && 'hint' in error ? String(error.hint) : undefined;
}

/**
 * The error code used when an external client program has exited. Everything the client held, such
 * as locks, is lost.
 */
export const clientExitedCode = 'client-ended';

/**
 * The nodes for which an external client program is still starting. Timeouts during startup are not
 * blamed on the system under test.
 */
export const startingClients = new WeakSet<TestedNode>();
