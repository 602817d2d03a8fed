import { asChaosError, ChaosError } from '../../base/errors.ts';
import { realClock } from '../../base/real/clock.ts';
import {
  errorAnswer,
  jsonAnswer,
  type LoopbackResponse,
  type LoopbackServer,
  serveOnLoopback,
} from '../../base/real/loopback-server.ts';
import type { Model } from '../model.ts';
import { placeAt } from './answers.ts';
import type { ModelAnswer, PlaceAnswer, SearchAnswer } from './api.ts';
import { BackgroundSearch, type SearchBounds, statusWords, wordsFor } from './background-search.ts';
import { contentPolicy, explorerPage } from './page.ts';

export interface ExplorerOptions {
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  readonly bounds: SearchBounds;
  /** The command that reopens this model in the explorer. It is shown on the page. */
  readonly command: string;
}

/**
 * Serves the page and its API on the loopback address, and searches the model in the background. Rejects with the same errors as `serveOnLoopback`.
 */
export async function serveExplorer<State, Action>(
  model: Model<State, Action>,
  { port, bounds, command }: ExplorerOptions,
): Promise<LoopbackServer> {
  const search = new BackgroundSearch(model, bounds, realClock());
  const routes: Routes = {
    place: (fingerprints) => placeAt(model, fingerprints),
    model: () => ({ name: model.name, command, lifelines: model.lifelines ?? [] }),
    search: () => searchAnswer(model, search, bounds),
  };
  const { url, close } = await serveOnLoopback(port, (target) => answer(target, routes));
  search.start();
  return {
    url,
    close: () => {
      search.stop();
      return close();
    },
  };
}

interface Routes {
  place(fingerprints: readonly string[]): PlaceAnswer;
  model(): ModelAnswer;
  search(): SearchAnswer;
}

function answer(target: string, routes: Routes): LoopbackResponse {
  const path = target.split('?')[0] ?? '';
  if (path === '/') {
    return { status: 200, type: 'text/html; charset=utf-8', body: explorerPage(), policy: contentPolicy() };
  }
  try {
    return routed(path, routes);
  } catch (thrown) {
    if (thrown instanceof ChaosError) return errorAnswer(400, thrown.code, thrown.message);
    // The model's code threw while this request was being handled. Fail only this request, because the model may still work in other states.
    return errorAnswer(500, 'model-failed', asChaosError(thrown, 'the model failed').message);
  }
}

function routed(path: string, routes: Routes): LoopbackResponse {
  if (path === '/api/model') return jsonAnswer(routes.model());
  if (path === '/api/search') return jsonAnswer(routes.search());
  const [, fingerprints] = /^\/api\/state(?:\/(.*))?$/s.exec(path) ?? [null, null];
  if (fingerprints === null)
    return errorAnswer(404, 'not-found', 'there are /, /api/model, /api/search and /api/state/…');
  return jsonAnswer(routes.place(fingerprints === undefined || fingerprints === '' ? [] : fingerprints.split('/')));
}

function searchAnswer<State, Action>(
  model: Model<State, Action>,
  search: BackgroundSearch<State, Action>,
  bounds: SearchBounds,
): SearchAnswer {
  const report = search.report();
  const { states, unique, depth, elapsedMs, status } = report;
  return {
    status,
    words: statusWords(report, bounds),
    states,
    unique,
    depth,
    seconds: elapsedMs / 1000,
    properties: model.properties.map((property, at) => {
      const path = report.paths[at] ?? null;
      const { name, expectation } = property;
      return { name, expectation, words: wordsFor(property, report, path), path };
    }),
  };
}
