import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Clock } from '../../../../src/base/ports/clock.ts';
import { realClock } from '../../../../src/base/real/clock.ts';
import type { Repository } from '../../../../src/runner/nightly/github.ts';

export interface StoredIssue {
  readonly number: number;
  readonly html_url: string;
  title: string;
  body: string;
  labels: readonly string[];
  state: 'open' | 'closed';
  state_reason: string | null;
  comments?: readonly string[];
  pull_request?: object;
}

/** What happens to a request instead of its normal response. */
export interface Mishap {
  /** Without a status, the connection is reset. */
  readonly status?: number;
  readonly message?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether the request takes effect all the same. */
  readonly isExecuted?: boolean;
}

interface Traffic {
  /** The requests so far, such as `60 s: POST`, by the repository's clock. */
  readonly requests: string[];
  mishapOf: (method: string) => Mishap | undefined;
}

/** A clock that starts at the epoch, and jumps to the end of each wait. */
function jumpingClock(): Clock {
  let nowMs = 0;
  return {
    ...realClock(),
    nowNs: () => nowMs * 1e6,
    wallMs: () => nowMs,
    setTimer: (delayMs, fire) => {
      nowMs += delayMs;
      return realClock().setTimer(0, fire);
    },
  };
}

/**
 * A fake of GitHub's REST API for the issues of one repository
 * (https://docs.github.com/rest/issues/issues). Lists start with the newest issue and have pages of
 * 30 to 100. They include pull requests, and closed issues only on request.
 */
export async function withGitHub(
  use: (repository: Repository, issues: StoredIssue[], traffic: Traffic) => Promise<void>,
): Promise<void> {
  const issues: StoredIssue[] = [];
  const clock = jumpingClock();
  const traffic: Traffic = { requests: [], mishapOf: () => undefined };
  const path = '/repos/owner/name/issues';
  const server = createServer(async (request, response) => {
    const { method = '', headers, url = '' } = request;
    const { pathname, searchParams: query, origin } = new URL(url, 'http://localhost');
    traffic.requests.push(`${clock.wallMs() / 1000} s: ${method}`);
    const mishap = traffic.mishapOf(method);
    const respond = (status: number, content: unknown, more = {}): void => {
      if (mishap === undefined) {
        response.writeHead(status, { 'content-type': 'application/json', ...more }).end(JSON.stringify(content));
      } else if (mishap.status === undefined) {
        response.destroy();
      } else {
        const { message } = mishap;
        response.writeHead(mishap.status, mishap.headers).end(message ? JSON.stringify({ message }) : '<html>');
      }
    };
    const change = (await contentOf(request)) as Partial<StoredIssue>;
    const issue = issues.find(({ number }) => pathname.replace(/\/comments$/, '') === `${path}/${number}`);
    if (mishap !== undefined && !mishap.isExecuted) {
      return respond(500, {});
    }
    if (headers.authorization !== 'Bearer secret') {
      return respond(401, { message: 'Bad credentials' });
    }
    if ((change.body?.length ?? 0) > 65_536) {
      return respond(422, { message: 'Validation Failed', errors: [{ field: 'body', message: 'body is too long' }] });
    }
    if (method === 'GET' && issue !== undefined) {
      return respond(200, issue.comments?.map((body, id) => ({ id, body })) ?? []);
    }
    if (method === 'POST' && issue !== undefined) {
      issue.comments = [...(issue.comments ?? []), change.body ?? ''];
      return respond(201, change);
    }
    if (method === 'PATCH' && issue !== undefined) {
      return respond(200, Object.assign(issue, change, change.state === 'open' ? { state_reason: 'reopened' } : {}));
    }
    if (pathname !== path) {
      return respond(404, { message: 'Not Found' });
    }
    if (method === 'POST') {
      const number = issues.length + 1;
      const html_url = `https://github.com/owner/name/issues/${number}`;
      const made = {
        title: '',
        body: '',
        labels: [],
        ...change,
        number,
        html_url,
        state: 'open',
        state_reason: null,
      } as const;
      issues.push(made);
      return respond(201, made);
    }
    const state = query.get('state') ?? 'open';
    const size = query.get('per_page') ?? 30;
    const page = query.get('page') ?? 1;
    const found = issues
      .filter((each) => (state === 'all' || each.state === state) && each.labels.includes(query.get('labels') ?? ''))
      .map((each) => ({ ...each, id: each.number }))
      .reverse();
    const end = Number(page) * Math.min(100, Number(size));
    const next = `<${origin}${pathname}?page=${Number(page) + 1}>; rel="next"`;
    respond(200, found.slice(end - Math.min(100, Number(size)), end), end < found.length ? { link: next } : {});
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  try {
    const { port } = server.address() as AddressInfo;
    await use({ api: `http://127.0.0.1:${port}`, name: 'owner/name', token: 'secret', clock }, issues, traffic);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

async function contentOf(request: IncomingMessage): Promise<unknown> {
  const segments: Buffer[] = [];
  for await (const segment of request) {
    segments.push(segment as Buffer);
  }
  return JSON.parse(Buffer.concat(segments).toString() || '{}');
}
