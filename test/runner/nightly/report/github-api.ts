import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Repository } from '../../../../src/runner/nightly/issues.ts';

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

/**
 * A fake of GitHub's REST API for the issues of one repository
 * (https://docs.github.com/rest/issues/issues). Lists start with the newest issue and have pages of
 * 30 to 100. They include pull requests, and closed issues only on request.
 */
export async function withGitHub(use: (repository: Repository, issues: StoredIssue[]) => Promise<void>): Promise<void> {
  const issues: StoredIssue[] = [];
  const path = '/repos/owner/name/issues';
  const server = createServer(async (request, response) => {
    const { method, headers, url = '' } = request;
    const { pathname, searchParams: query, origin } = new URL(url, 'http://localhost');
    const respond = (status: number, content: unknown, more = {}): void => {
      response.writeHead(status, { 'content-type': 'application/json', ...more }).end(JSON.stringify(content));
    };
    const change = (await contentOf(request)) as Partial<StoredIssue>;
    const issue = issues.find(({ number }) => pathname.replace(/\/comments$/, '') === `${path}/${number}`);
    if (headers.authorization !== 'Bearer secret') {
      return respond(401, { message: 'Bad credentials' });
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
      .reverse();
    const end = Number(page) * Math.min(100, Number(size));
    const next = `<${origin}${pathname}?page=${Number(page) + 1}>; rel="next"`;
    respond(200, found.slice(end - Math.min(100, Number(size)), end), end < found.length ? { link: next } : {});
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  try {
    const { port } = server.address() as AddressInfo;
    await use({ api: `http://127.0.0.1:${port}`, name: 'owner/name', token: 'secret' }, issues);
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
