// Collects the operations that ended in an error, adds what the server logged about each, and
// groups equal errors for summaries.

import { shortenError } from '../../base/error-text.ts';
import { formatCount, plural } from '../../base/format.ts';
import { IntervalIndex } from '../../base/interval-index.ts';
import type { History } from '../../history/history.ts';
import type { Operation } from '../../history/operation.ts';
import { type CallOutcome, isServed, traitsOf } from '../../history/operation-traits.ts';
import { PendingInvocations } from '../pending-invocations.ts';
import type { ErrorGroup } from '../verdict.ts';

/** An error as PostgreSQL sent it. */
export interface DatabaseError {
  readonly sqlState: string;
  readonly message: string;
}

/**
 * A 5xx response, as a simulated program sent it. It is stored apart from the history, because it
 * contains log output and line numbers, and a seed's history must stay the same if the user only
 * adds a line of logging.
 */
export interface ServerError {
  /** In nanoseconds since the start of the history. */
  readonly time: number;
  /** Such as `POST /orders`. */
  readonly request: string;
  readonly status: number;
  /** The database error that the program received just before it responded. */
  readonly database?: DatabaseError | undefined;
  /** The summary of a stack trace that the program logged with the response. */
  readonly logged?: string | undefined;
  /**
   * The innermost line of the user's code in that stack trace, or else the line that sent the
   * response.
   */
  readonly source?: string | undefined;
}

/** The 5xx responses of each node, in order. */
export type ServerErrors = ReadonlyMap<string, readonly ServerError[]>;

/** A client's completed operation. */
export interface Request {
  readonly invocation: Operation;
  readonly completion: Operation;
  readonly outcome: CallOutcome;
  /** Whether the operation may wait for another client, so that a timeout is no error. */
  readonly mayBlock: boolean;
  readonly node: string;
  readonly beginNs: number;
  readonly endNs: number;
}

export interface FailedRequest extends Request {
  /**
   * The kind `status` stands for a 5xx or a malformed response, and `other` for a 4xx, a refusal or
   * an unknown error.
   */
  readonly kind: 'status' | 'connection' | 'timeout' | 'other';
  /**
   * The client's error, followed by the server's. It is shown to users, and matched against the
   * system's `expectedErrors`.
   */
  readonly message: string;
  /**
   * The message without secrets. `messagePattern` starts from it, because a secret could no longer
   * be recognized after its digits have been masked.
   */
  readonly redactedMessage: string;
  readonly status: number | undefined;
  readonly sqlState: string | undefined;
  readonly source: string | undefined;
}

/**
 * Yields the completed operations, in the order of their completion. A long run has millions, so
 * filter them before you collect them.
 */
export function* requestsOf(history: History): Generator<Request, undefined> {
  const traits = traitsOf(history);
  const pending = new PendingInvocations<Operation>();
  for (const operation of history) {
    const { process, type, node = '', time: endNs = 0 } = operation;
    if (process === 'nemesis') {
      continue;
    }
    if (type === 'invoke') {
      pending.begin(operation, operation);
      continue;
    }
    // In a history without invocations, a completion stands for its whole call.
    const invocation = pending.complete(operation) ?? (type === 'info' ? undefined : operation);
    if (invocation !== undefined) {
      const outcome = traits.outcomeOf(operation);
      const mayBlock = traits.mayBlock(invocation);
      yield { invocation, completion: operation, outcome, mayBlock, node, beginNs: invocation.time ?? 0, endNs };
    }
  }
}

/** Yields the requests that ended in an error. Like `requestsOf`, it keeps none of them. */
export function failedRequests(
  requests: Iterable<Request>,
  serverErrors: ServerErrors | undefined,
  redact: (text: string) => string,
): IteratorObject<FailedRequest, undefined> {
  const matchers = new Map([...(serverErrors ?? [])].map(([node, errors]) => [node, responseMatcher(errors)]));
  return Iterator.from(requests).flatMap((request): FailedRequest[] => {
    const { error } = request.completion;
    if (isServed(request.outcome) || error === undefined) {
      return [];
    }

    const { status } = error;
    const { logged, database, source } = matchers.get(request.node)?.(request) ?? {};
    // Drop the body of an HTML error page, which is long and says little.
    const text = error.message.replace(/, "<(!doctype|html).*/is, '');
    const omitsStatus =
      request.completion.type === 'info' && status !== undefined && !text.includes(`status ${status}`);
    const seen = omitsStatus ? `${text} (status ${status})` : text;
    const message = withDetail(withDetail(seen, 'logged', logged), 'PostgreSQL reported', database?.message);
    const kind = kindOf(request.completion, status);
    return [
      { ...request, kind, message, redactedMessage: redact(message), status, sqlState: database?.sqlState, source },
    ];
  });
}

/** Appends an error to a message, unless the message quotes it already. */
function withDetail(message: string, label: string, error = ''): string {
  return message.includes(error.replace(/^.*?: /, '')) ? message : `${message}; ${label} ${error}`;
}

/**
 * Returns a function that finds the server's record of the 5xx response that a request got, by its
 * status, time and request line. No record matches a second request.
 */
function responseMatcher(errors: readonly ServerError[]): (request: Request) => ServerError | undefined {
  const byTime = new IntervalIndex(errors, ({ time }) => [time, time]);
  const taken = new Set<ServerError | undefined>();
  return ({ beginNs, endNs, completion: { error } }) => {
    const match = byTime
      .overlapping(beginNs, endNs)
      .find(
        (sent) => !taken.has(sent) && sent.status === error?.status && (error.request ?? sent.request) === sent.request,
      );
    taken.add(match);
    return match;
  };
}

function kindOf({ type, error }: Operation, status = 0): FailedRequest['kind'] {
  switch (error?.code) {
    case 'timeout':
      return 'timeout';
    case 'connection-lost':
    case 'connection-refused':
      return 'connection';
    default:
      return type === 'info' && (status >= 500 || error?.code === 'bad-response') && !error?.refused
        ? 'status'
        : 'other';
  }
}

/** The message without what differs between repetitions: nodes, keys and other numbers. */
export function messagePattern(failure: FailedRequest): string {
  return shortMessage(failure, (text) => text.replaceAll(/(?<!status |code |HTTP )\b[a-z_]*\d\w*(?:[-.:]\w+)*/gi, '#'));
}

function shortMessage(
  { kind, redactedMessage, invocation, completion }: FailedRequest,
  mask = (text: string) => text,
): string {
  if (completion.error?.code === 'no-leader') {
    return 'found no leader';
  }
  if (kind === 'timeout') {
    return `${invocation.f}: timed out`;
  }
  const line = mask(redactedMessage.replace(/ at [\w.-]+:\d+: /, ': ')).replaceAll(/\s+/g, ' ');
  return shortenError(line);
}

/**
 * Whether a failure matches one of the system's `expectedErrors`. The full, shortened and masked
 * forms of its message are all tried, because users may have copied any of them from an output.
 */
export function isExpected(failure: FailedRequest, patterns: readonly Pick<RegExp, 'source' | 'flags'>[]): boolean {
  return patterns.some(({ source, flags }) =>
    [failure.message, shortMessage(failure), messagePattern(failure)].some((text) =>
      new RegExp(source, flags).test(text),
    ),
  );
}

/** Whether the system's `expectedErrors` allow the operation `f` to time out. */
export function isTimeoutExpected(f: string, patterns: readonly Pick<RegExp, 'source' | 'flags'>[]): boolean {
  return patterns.some(({ source, flags }) => new RegExp(source, flags).test(`${f}: timed out`));
}

/**
 * Groups failures by message and source line, the most frequent first. `restartIndex` is the index
 * of the final restart in the history, or -1 if there was none.
 */
export function groupErrors(
  failures: Iterable<FailedRequest>,
  restartIndex: number,
  isExplained = (_: Request) => true,
): ErrorGroup[] {
  return mergeErrors(
    Iterator.from(failures).map((failure) => {
      const { status, source, completion } = failure;
      const message = messagePattern(failure);
      const example = shortMessage(failure);
      const afterFinalRestart = restartIndex >= 0 && completion.index > restartIndex ? 1 : undefined;
      return {
        message,
        example: example === message ? undefined : example,
        status,
        source,
        count: 1,
        afterFinalRestart,
        unexplained: isExplained(failure) ? undefined : 1,
      };
    }),
  );
}

/**
 * Adds up the counts of equal errors. The other fields come from the first of the merged groups.
 */
export function mergeErrors<Group extends ErrorGroup>(groups: Iterable<Group>): Group[] {
  const merged = new Map<string, Group>();
  for (const group of groups) {
    const key = describeError(group);
    const first = merged.get(key);
    const afterFinalRestart = (first?.afterFinalRestart ?? 0) + (group.afterFinalRestart ?? 0) || undefined;
    const unexplained = (first?.unexplained ?? 0) + (group.unexplained ?? 0) || undefined;
    merged.set(
      key,
      first === undefined ? group : { ...first, count: first.count + group.count, afterFinalRestart, unexplained },
    );
  }
  return [...merged.values()].sort((a, b) => b.count - a.count || (describeError(a) < describeError(b) ? -1 : 1));
}

/**
 * Merges errors that differ only in the details after a semicolon, such as which peers were
 * unreachable. This is only for replicated systems. For a service, those details include the cause
 * that it logged, and different causes must stay apart.
 */
function mergeVariants<Group extends ErrorGroup>(groups: readonly Group[]): Group[] {
  const variants = Map.groupBy(groups, ({ message, status, source }) =>
    [message.split('; ')[0], status, source].join(),
  );
  return mergeErrors(
    [...variants.values()].flatMap((similar) => {
      const { message, example = message } = similar[0]!;
      return similar.length === 1 ? similar : similar.map((group) => ({ ...group, message, example }));
    }),
  );
}

export function describeError({ message, source }: Pick<ErrorGroup, 'message' | 'source'>): string {
  return source === undefined ? message : `${message} (at ${source})`;
}

const maxListedErrors = 12;

/** In a swarm, `seed` is that of the first run with the error. */
type SeededGroup = ErrorGroup & { readonly seed?: number | undefined };

/** A 5xx response says more about its cause than a timeout or a lost connection does. */
const responsesFirst = (a: ErrorGroup, b: ErrorGroup): number => Number(!a.status) - Number(!b.status);

/** Returns a line for each group. */
export function describeErrors(groups: readonly SeededGroup[] = []): string[] {
  const sorted = groups.toSorted(responsesFirst);
  const lines = sorted.slice(0, maxListedErrors).map((group) => {
    const { message, example, source, count, afterFinalRestart: late, seed } = group;
    const suffix = example !== undefined && count > 1 ? ', or similar' : '';
    const parts = [
      `${formatCount(count)} × ${describeError({ message: example ?? message, source })}${suffix}`,
      late !== undefined && `${late === count ? 'all' : formatCount(late)} after the final restart began`,
      seed !== undefined && `first with seed ${seed}`,
    ];
    return parts.filter((part) => part !== false).join('; ');
  });
  const rest = sorted.length - lines.length;
  return rest === 0 ? lines : [...lines, `and ${plural(rest, 'other kind')} of error`];
}

/** Returns a line for each kind of error that neither a fault nor the final restart explains. */
export function describeUnexplained(
  groups: readonly SeededGroup[] = [],
  { mayFailRequests } = { mayFailRequests: false },
): string[] {
  // A swarm's first seed with an error is sure to show it unexplained only if it always was.
  const unexplained = groups.flatMap(({ unexplained: count, seed, ...group }) =>
    count === undefined
      ? []
      : { ...group, count, afterFinalRestart: undefined, seed: count === group.count ? seed : undefined },
  );
  return (mayFailRequests ? mergeVariants : mergeErrors)(unexplained)
    .sort(responsesFirst)
    .map((group) => `outside faults: ${describeErrors([group])}`);
}
