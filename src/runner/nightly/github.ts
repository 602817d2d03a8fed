// A client for the issues of one GitHub repository. It paces and repeats its requests as
// https://docs.github.com/rest/using-the-rest-api/best-practices-for-using-the-rest-api asks.

import * as v from 'valibot';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { formatDuration, truncateText } from '../../base/format.ts';
import { type Clock, nowMs, sleep } from '../../base/ports/clock.ts';
import { tryParseJson } from '../../base/value-checks.ts';

export interface Repository {
  /** The base URL of the REST API, such as `https://api.github.com`. */
  readonly api: string;
  /** The name of the repository, in the form `owner/name`. */
  readonly name: string;
  /** A token with permission to read and write issues. */
  readonly token: string;
  /** Times the waits between requests. */
  readonly clock: Clock;
}

/** The subset of GitHub's issue fields that is used here. */
export interface Issue {
  readonly number: number;
  readonly html_url: string;
  readonly body: string | null;
  readonly state: 'open' | 'closed';
  readonly state_reason: string | null;
  /** Present only on pull requests, which the API also lists as issues. */
  readonly pull_request?: object;
}

interface Post {
  readonly id: number;
  readonly body: string | null;
}

interface Answer {
  readonly content: unknown;
  readonly isLastPage: boolean;
}

/** A request that failed, and may succeed later. */
interface Setback {
  readonly code: 'no-github' | 'github-error';
  readonly message: string;
  /** The wait that GitHub asks for. */
  readonly waitMs: number;
  /** The wait after a first attempt if GitHub asks for less. It doubles with each attempt. */
  readonly backoffMs: number;
  /** Whether GitHub may have executed the request all the same. */
  readonly isInDoubt: boolean;
}

/** GitHub rejects a longer issue or comment. */
export const maxBodyChars = 65_536;

const maxAttempts = 5;
/** The limit on the waits for all retries together, so that the job ends within its timeout. */
const maxWaitingMs = 5 * 60_000;
const writeIntervalMs = 1000;
const requestTimeoutMs = 30_000;
/** GitHub aborts a request after 10 seconds, so by this time it has taken effect or never will. */
const settleMs = 30_000;

const errorSchema = v.object({ message: v.string(), errors: v.optional(v.unknown()) });

const remedies: Readonly<Record<number, string>> = {
  401: 'Set GITHUB_TOKEN to a valid token.',
  403: 'Give the job `permissions: issues: write`.',
  404: 'Check GITHUB_REPOSITORY and GITHUB_API_URL, and give the job `permissions: issues: write`.',
  410: 'Enable issues in the repository, or set `issues: false` for the action.',
};
const retryRemedy = 'Run `raft-chaos nightly issues` again later, with the folder of the nightly run.';

/** The issues with one label. Call one method at a time. Each rejects with a ChaosError. */
export class GitHubIssues {
  readonly #repository: Repository;
  readonly #label: string;
  #nextWriteMs = 0;
  #waitedMs = 0;

  constructor(repository: Repository, label: string) {
    this.#repository = repository;
    this.#label = label;
  }

  /** All issues with the label, open or closed, oldest first. */
  async list(): Promise<readonly Issue[]> {
    return (await this.#list<Issue & Post>(`issues?labels=${this.#label}&state=all&`)).reverse();
  }

  /** Opens an issue. Its body must differ from those of all other issues. */
  async open(title: string, body: string): Promise<Issue> {
    const find = async () => (await this.list()).find((issue) => issue.body === body);
    return (await this.#request('POST', 'issues', { title, body, labels: [this.#label] }, find)).content as Issue;
  }

  async comment({ number }: Issue, body: string): Promise<void> {
    const path = `issues/${number}/comments`;
    const find = async () => (await this.#list(`${path}?`)).find((comment) => comment.body === body);
    await this.#request('POST', path, { body }, find);
  }

  async update({ number }: Issue, change: Partial<Pick<Issue, 'body' | 'state' | 'state_reason'>>): Promise<void> {
    await this.#request('PATCH', `issues/${number}`, change);
  }

  async #list<Item extends Post>(query: string): Promise<Item[]> {
    // If another job opens an issue meanwhile, an item is on two pages.
    const items = new Map<number, Item>();
    for (let page = 1; ; page++) {
      const { content, isLastPage } = await this.#request('GET', `${query}per_page=100&page=${page}`);
      for (const item of content as readonly Item[]) {
        items.set(item.id, item);
      }
      if (isLastPage) {
        return [...items.values()];
      }
    }
  }

  /**
   * Sends a request until it succeeds. One that creates something needs `findCreated`, because it
   * may only be repeated if it has had no effect.
   */
  async #request(method: string, path: string, body?: object, findCreated?: () => Promise<unknown>): Promise<Answer> {
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#sendPaced(method, path, body);
      if ('content' in outcome) {
        return outcome;
      }

      const mayExist = findCreated !== undefined && outcome.isInDoubt;
      const waitMs = Math.max(outcome.waitMs, outcome.backoffMs * 2 ** (attempt - 1), mayExist ? settleMs : 0);
      if (attempt === maxAttempts || this.#waitedMs + waitMs > maxWaitingMs) {
        const remedy = `Wait ${formatDuration(waitMs * 1e6)}. ${retryRemedy}`;
        throw new ChaosError(outcome.code, `${outcome.message} (attempt ${attempt})`, { remedy });
      }
      this.#waitedMs += waitMs;
      await sleep(this.#repository.clock, waitMs);

      const created = mayExist ? await findCreated() : undefined;
      if (created !== undefined) {
        return { content: created, isLastPage: true };
      }
    }
  }

  async #sendPaced(method: string, path: string, body?: object): Promise<Answer | Setback> {
    const { clock } = this.#repository;
    if (method === 'GET') {
      return send(this.#repository, method, path);
    }
    await sleep(clock, Math.max(0, this.#nextWriteMs - nowMs(clock)));
    const outcome = await send(this.#repository, method, path, body);
    this.#nextWriteMs = nowMs(clock) + writeIntervalMs;
    return outcome;
  }
}

/** Sends a request once. Rejects with a ChaosError if GitHub would refuse it again. */
async function send(repository: Repository, method: string, path: string, body?: object): Promise<Answer | Setback> {
  const url = `${repository.api}/repos/${repository.name}/${path}`;
  let response: Response;
  let text: string;
  try {
    response = await fetch(url, {
      method,
      headers: {
        accept: 'application/vnd.github+json',
        authorization: `Bearer ${repository.token}`,
        'x-github-api-version': '2022-11-28',
      },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(requestTimeoutMs),
    });
    text = await response.text();
    if (response.ok) {
      return { content: JSON.parse(text), isLastPage: !response.headers.get('link')?.includes('rel="next"') };
    }
  } catch (thrown) {
    const { message } = asChaosError(thrown, `${method} ${url}`);
    return { code: 'no-github', message, waitMs: 0, backoffMs: 1000, isInDoubt: true };
  }

  const { status, headers } = response;
  const reason = reasonIn(text) ?? response.statusText;
  const message = `GitHub API request ${method} ${url} failed with status ${status}: ${reason}`;
  const waitMs = requestedWaitMs(headers, repository.clock);
  if (status >= 500) {
    return { code: 'github-error', message, waitMs: waitMs ?? 0, backoffMs: 1000, isInDoubt: true };
  }
  // Without those headers, only its message tells a secondary rate limit from a missing permission.
  if (status === 429 || (status === 403 && (waitMs !== null || /rate limit/i.test(reason)))) {
    const backoffMs = waitMs === null ? 60_000 : 1000;
    return { code: 'github-error', message, waitMs: waitMs ?? 0, backoffMs, isInDoubt: false };
  }
  throw new ChaosError('github-error', message, { remedy: remedies[status] ?? retryRemedy });
}

/** GitHub's own words for an error. Null if the response is not from its API, but from a proxy. */
function reasonIn(text: string): string | null {
  const { success, output } = v.safeParse(errorSchema, tryParseJson(text));
  if (!success) {
    return null;
  }
  return truncateText(output.errors ? `${output.message} ${JSON.stringify(output.errors)}` : output.message, 500);
}

/** How long the headers of an error ask the client to wait, or null if they do not say. */
function requestedWaitMs(headers: Headers, clock: Clock): number | null {
  const msIn = (name: string): number => 1000 * Number.parseInt(headers.get(name) ?? '', 10);
  const isExhausted = headers.get('x-ratelimit-remaining') === '0';
  const waits = [msIn('retry-after'), ...(isExhausted ? [msIn('x-ratelimit-reset') - clock.wallMs()] : [])];
  const known = waits.filter(Number.isFinite);
  return known.length === 0 ? null : Math.max(...known);
}
