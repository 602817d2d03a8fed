import { existsSync, lstatSync, realpathSync } from 'node:fs';
import { dirname, join, posix, relative, sep } from 'node:path';
import { asChaosError, UsageError } from '../../base/errors.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import { resolveLatest } from '../../base/real/latest-run.ts';
import {
  jsonErrorResponse,
  type LoopbackResponse,
  type LoopbackServer,
  serveOnLoopback,
} from '../../base/real/loopback-server.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { type Directories, renderIndex } from './index-page.ts';
import { renderLiveReport } from './live-report.ts';

/**
 * The content security policy for the files of runs, which are untrusted. Their scripts may draw
 * charts, but not read other pages or send requests.
 */
const sandboxPolicy = [
  'sandbox allow-scripts allow-modals',
  "default-src 'none'",
  "script-src 'unsafe-inline'",
  "style-src 'unsafe-inline'",
].join('; ');

const htmlType = 'text/html; charset=utf-8';

/**
 * Serves a project's runs and nightly runs to browsers on this machine. Rejects with the same
 * errors as `serveOnLoopback`.
 */
export function serveRuns(port: number, directories: Directories): Promise<LoopbackServer> {
  return serveOnLoopback(port, async (target) => {
    try {
      return await respond(new URL(target, 'http://localhost').pathname, directories);
    } catch (thrown) {
      const { code, message } = asChaosError(thrown, 'raft-chaos serve');
      return jsonErrorResponse(thrown instanceof UsageError ? 404 : 500, code, message);
    }
  });
}

async function respond(pathname: string, directories: Directories): Promise<LoopbackResponse> {
  // The index page embeds its own content security policy for styles. This header only prevents
  // other pages from framing it.
  if (pathname === '/') {
    return { status: 200, type: htmlType, body: renderIndex(directories), policy: "frame-ancestors 'none'" };
  }

  const [, root, encodedPath = ''] = /^\/([^/]*)\/(.*)$/s.exec(pathname) ?? [];
  if (root !== 'runs' && root !== 'nightly') {
    throw notFound(pathname);
  }
  const path = withoutLatest(directories[root], decodePath(encodedPath));
  const type = path.endsWith('.html') ? htmlType : 'text/plain; charset=utf-8';
  return { status: 200, type, body: await readBody(directories[root], path), policy: sandboxPolicy };
}

/**
 * Returns a stored file. If a run has no report.html yet, renders a live report at the same URL, so
 * that a reload shows the final report once it exists.
 */
async function readBody(directory: string, path: string): Promise<LoopbackResponse['body']> {
  const file = resolveFile(directory, path);
  if (file !== null) {
    return { path: file, bytes: lstatSync(file).size };
  }

  const isReport = posix.basename(path) === runFiles.report;
  const testFile = isReport ? resolveFile(directory, posix.join(path, '..', runFiles.test)) : null;
  if (testFile === null) {
    throw notFound(path);
  }
  return renderLiveReport(dirname(testFile));
}

/** No link is followed when a file is served, so `latest` is replaced with its run. */
function withoutLatest(directory: string, path: string): string {
  const latest = resolveLatest(join(directory, 'latest'));
  if (!path.startsWith('latest/') || !existsSync(latest)) {
    return path;
  }
  const run = relative(realpathSync(directory), realpathSync(latest)).replaceAll(sep, '/');
  return run + path.slice('latest'.length);
}

function decodePath(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    throw notFound(path);
  }
}

function notFound(path: string): UsageError {
  return new UsageError('not-found', `${path} not found`);
}
