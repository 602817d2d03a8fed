import { asChaosError, ChaosError } from '../../base/errors.ts';
import { realClock } from '../../base/real/clock.ts';
import {
  jsonErrorResponse,
  jsonResponse,
  type LoopbackResponse,
  type LoopbackServer,
  serveOnLoopback,
} from '../../base/real/loopback-server.ts';
import type { Model } from '../model.ts';
import type { ModelResponse, SearchResponse } from './api.ts';
import { BackgroundSearch, describeProperty, describeStatus, type SearchBounds } from './background-search.ts';
import { contentPolicy, explorerPage } from './page.ts';
import { getStateResponse } from './responses.ts';

export interface ExplorerOptions {
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  readonly bounds: SearchBounds;
  /** The command that reopens this model in the explorer. It is shown on the page. */
  readonly command: string;
}

/**
 * Serves the page and its API on the loopback address, and searches the model in the background.
 * Rejects with the same errors as `serveOnLoopback`.
 */
export async function serveExplorer<State, Action>(
  model: Model<State, Action>,
  { port, bounds, command }: ExplorerOptions,
): Promise<LoopbackServer> {
  const search = new BackgroundSearch(model, bounds, realClock());

  const route = (path: string): LoopbackResponse => {
    if (path === '/api/model') {
      return jsonResponse({ name: model.name, command, lifelines: model.lifelines ?? [] } satisfies ModelResponse);
    }
    if (path === '/api/search') {
      return jsonResponse(getSearchResponse(model, search, bounds));
    }
    const match = /^\/api\/state(?:\/(.*))?$/s.exec(path);
    if (match !== null) {
      return jsonResponse(getStateResponse(model, match[1] ? match[1].split('/') : []));
    }
    return jsonErrorResponse(404, 'not-found', 'not found; the routes are /, /api/model, /api/search and /api/state/…');
  };

  const { url, close } = await serveOnLoopback(port, (target) => handleRequest(target, route));
  search.start();
  return {
    url,
    close: () => {
      search.stop();
      return close();
    },
  };
}

function handleRequest(target: string, route: (path: string) => LoopbackResponse): LoopbackResponse {
  const path = target.split('?')[0] ?? '';
  if (path === '/') {
    return { status: 200, type: 'text/html; charset=utf-8', body: explorerPage(), policy: contentPolicy() };
  }
  try {
    return route(path);
  } catch (thrown) {
    if (thrown instanceof ChaosError) {
      return jsonErrorResponse(400, thrown.code, thrown.message);
    }
    // The model's code threw while this request was being handled. Fail only this request, because
    // the model may still work in other states.
    return jsonErrorResponse(500, 'model-failed', asChaosError(thrown, 'the model failed').message);
  }
}

function getSearchResponse<State, Action>(
  model: Model<State, Action>,
  search: BackgroundSearch<State, Action>,
  bounds: SearchBounds,
): SearchResponse {
  const report = search.report();
  const { states, unique, depth, elapsedMs, status } = report;
  return {
    status,
    description: describeStatus(report, bounds),
    states,
    unique,
    depth,
    seconds: elapsedMs / 1000,
    properties: model.properties.map((property, index) => {
      const path = report.paths[index] ?? null;
      const { name, expectation } = property;
      return { name, expectation, description: describeProperty(property, report, path), path };
    }),
  };
}
