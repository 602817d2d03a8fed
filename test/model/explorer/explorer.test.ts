import { afterEach, describe, expect, it } from 'vitest';
import { twoPhaseCommit } from '../../../examples/models/two-phase-commit.ts';
import { assert, present } from '../../../src/base/assert.ts';
import type { LoopbackServer } from '../../../src/base/real/loopback-server.ts';
import { searchBreadthFirst } from '../../../src/model/breadth-first.ts';
import type { StateResponse } from '../../../src/model/explorer/api.ts';
import { getStateResponse } from '../../../src/model/explorer/responses.ts';
import { serveExplorer } from '../../../src/model/explorer/server.ts';
import type { Model } from '../../../src/model/model.ts';
import { fingerprintsOf } from '../../../src/model/path.ts';
import { raftModel } from '../../../src/model/raft/raft-model.ts';
import { defaultScope } from '../../../src/model/raft/scope.ts';
import { get } from '../../support/get.ts';
import { ballGame, hostile } from '../ball-game.ts';

const bounds = { depth: 6, timeMs: 600_000, memoryBytes: 2 ** 28 };
const open: LoopbackServer[] = [];

afterEach(async () => {
  await Promise.all(open.splice(0).map((explorer) => explorer.close()));
});

async function serve<State, Action>(model: Model<State, Action>, depth = bounds.depth): Promise<LoopbackServer> {
  const explorer = await serveExplorer(model, { port: 0, bounds: { ...bounds, depth }, command: 'explore it' });
  open.push(explorer);
  return explorer;
}

/** Takes the actions with these descriptions, in order. */
function walk<State, Action>(model: Model<State, Action>, ...descriptions: string[]): StateResponse {
  let response = getStateResponse(model, []);
  for (const description of descriptions) {
    const action = response.actions.find((candidate) => candidate.description === description);
    if (action === undefined) {
      throw new Error(`no ${description} among ${response.actions.map((other) => other.description)}`);
    }
    response = getStateResponse(model, [...response.path.map((step) => step.fingerprint), action.fingerprint]);
  }
  return response;
}

describe('the state response', () => {
  it('is the only initial state at the start', () => {
    const response = getStateResponse(ballGame(), []);
    expect(response.path.map((step) => step.description)).toEqual(['initial state']);
    expect(response.state).toMatchObject({
      kind: 'view',
      nodes: [{ name: 'Ann', status: 'holds' }, { status: 'waits' }],
    });
    expect(response).toMatchObject({ before: null, changes: [], diagram: null, withinBoundary: true });
  });

  it('lists the initial states if there are several', () => {
    const response = getStateResponse(ballGame({ starts: 2 }), []);
    expect(response).toMatchObject({ path: [], state: null });
    expect(response.actions.map((action) => action.description)).toEqual([
      'start in state 1: 0 passes; the ball is with Ann',
      `start in state 2: 0 passes; the ball is with ${hostile}`,
    ]);
    const chosen = getStateResponse(ballGame({ starts: 2 }), [response.actions[1]?.fingerprint ?? '']);
    expect(chosen.state).toMatchObject({ nodes: [{ status: 'waits' }, { status: 'holds' }] });
  });

  it.each([false, true])('gives the correct successor for each action, symmetry %s', (symmetry) => {
    const model = raftModel({ ...defaultScope, symmetry });
    const [first] = getStateResponse(model, []).actions;
    const leading = walk(
      model,
      first?.description ?? '',
      `${first?.description.slice(0, 2)}: its disk has synced its write`,
    );
    for (const response of [getStateResponse(model, []), leading]) {
      expect(response.actions.length).toBeGreaterThan(1);
      for (const { description: descriptions, equivalents: same, fingerprint } of response.actions) {
        const next = getStateResponse(model, [...response.path.map((step) => step.fingerprint), fingerprint]);
        expect([descriptions, ...same]).toContain(next.path.at(-1)?.description);
        expect(next.path.slice(0, -1)).toEqual(response.path);
      }
    }
  });

  it('hides no-op actions, merges equivalent ones, and marks cycles', () => {
    const first = getStateResponse(ballGame(), []);
    expect(first.actions.map(({ description: descriptions, equivalents: same }) => [descriptions, same])).toEqual([
      ['throw!', ['toss!']],
      ['fall!', []],
    ]);
    expect(first.noopCount).toBe(4);
    const fallen = walk(ballGame(), 'fall!');
    expect(fallen.actions).toMatchObject([{ description: 'rise!', cycleIndex: 0, lifeline: 0, kind: 'recover' }]);
    const last = walk(ballGame(), 'throw!', 'miss!');
    expect(last.actions).toEqual([]);
  });

  it('marks states outside the boundary, and can visit them', () => {
    const model = ballGame({ maxPasses: 0 });
    const inFlight = walk(model, 'throw!');
    expect(inFlight.actions).toMatchObject([
      { description: 'catch!', withinBoundary: false },
      { description: 'miss!', withinBoundary: true },
    ]);
    expect(walk(model, 'throw!', 'catch!').withinBoundary).toBe(false);
  });

  it('names the step that decides a property', () => {
    const rally = ['throw!', 'catch!', 'throw!', 'catch!', 'throw!'];
    expect(walk(ballGame(), ...rally).properties).toMatchObject([
      { name: 'No Second Pass', holds: false, decidedAt: 4 },
      { name: 'First Pass', holds: true, decidedAt: 2 },
      { name: 'Tenth Pass', holds: false, decidedAt: null },
      { name: 'Thrown', holds: true, decidedAt: 1 },
    ]);
  });

  it('describes the changes of a step', () => {
    expect(walk(ballGame(), 'throw!').changes).toEqual(['Ann: holds → waits', `sent Ann → ${hostile}: ball`]);
    const model = raftModel({ ...defaultScope, symmetry: false });
    expect(walk(model, 'n2: election timeout').changes).toEqual([
      'n2: follower → candidate',
      'n2: term 0 → 1',
      'n2: vote none → n2',
      'n2: votes none yet',
    ]);
  });

  it('shows plain lines if the model has no state view', () => {
    const response = walk(twoPhaseCommit({ managers: 2, symmetry: false }), 'prepare, manager 1');
    expect(response.state).toEqual({
      kind: 'lines',
      lines: [
        'coordinator: waiting, has sent no decision',
        'manager 1: prepared, its message is in flight',
        'manager 2: working',
      ],
    });
    expect(response.changes).toEqual(['manager 1: prepared, its message is in flight']);
    expect(response.actions.every(({ lifeline, kind }) => lifeline === null && kind === null)).toBe(true);
    expect(response.diagram).toBe(null);
  });
});

describe('the server', () => {
  it('serves the page with a strict content security policy', async () => {
    const { url } = await serve(ballGame());
    const page = await get(url);
    expect(page.status).toBe(200);
    expect(page.headers['content-type']).toBe('text/html; charset=utf-8');
    expect(page.headers['content-security-policy']).toMatch(/default-src 'none'; script-src 'sha256-[^']+'; style-src/);
    expect(page.body).not.toMatch(/https?:\/\/(?!www\.w3\.org\/2000\/svg)/);
  });

  it('serves the state and search endpoints', async () => {
    const { url } = await serve(twoPhaseCommit({ managers: 2, symmetry: false }));
    const first = JSON.parse((await get(`${url}api/state`)).body) as StateResponse;
    const path = [first.path[0]?.fingerprint, first.actions[0]?.fingerprint].join('/');
    const second = JSON.parse((await get(`${url}api/state/${path}`)).body) as StateResponse;
    expect(second.path.at(-1)?.description).toBe(first.actions[0]?.description);
    await expect.poll(async () => JSON.parse((await get(`${url}api/search`)).body)).toMatchObject({ status: 'depth' });
    expect(JSON.parse((await get(`${url}api/model`)).body)).toEqual({
      name: 'two-phase commit, 2 resource managers',
      command: 'explore it',
      lifelines: [],
    });
  });

  it.each([
    ['a malformed fingerprint', 'api/state/xyz', 400, 'bad-path', 'not a fingerprint'],
    ['an empty part', 'api/state/0123456789abcdef//0123456789abcdef', 400, 'bad-path', 'not a fingerprint'],
    ['markup', 'api/state/%3Cscript%3E', 400, 'bad-path', 'not a fingerprint'],
    ['a path the model does not have', 'api/state/0123456789abcdef', 400, 'no-such-path', 'no such path'],
    ['a path that is too long', `api/state/${Array(1001).fill('0123456789abcdef').join('/')}`, 400, 'bad-path', '1000'],
    ['another address', 'etc/passwd', 404, 'not-found', '/api/state'],
    ['another way to go on', 'api/state/../../x', 404, 'not-found', '/api/state'],
  ])('rejects %s', async (_title, path, status, code, descriptions) => {
    const { url } = await serve(ballGame());
    const reply = await get(url + path);
    expect(reply.status).toBe(status);
    const { error } = JSON.parse(reply.body) as { error: { code: string; message: string } };
    expect(error.code).toBe(code);
    expect(error.message).toContain(descriptions);
    expect(reply.body).not.toMatch(/\n\s+at |\.ts:/);
  });

  it('accepts any loopback host name, including through a tunnel', async () => {
    const { url } = await serve(ballGame());
    const { host } = new URL(url);
    for (const name of [host, 'localhost:9000', 'LOCALHOST', '[::1]:80', '127.0.0.1']) {
      expect((await get(url, { host: name })).status, name).toBe(200);
      expect((await get(url, { host: name, origin: `http://${name}` })).status, name).toBe(200);
    }
  });

  it.each([
    ['a name that has been given the address of this machine', { host: 'evil.example:7238' }, 'bad-host'],
    ['a name that only begins like loopback', { host: '127.0.0.1.evil.example' }, 'bad-host'],
    ['another page', { origin: 'http://evil.example' }, 'bad-origin'],
    ['another page of this machine', { origin: 'http://127.0.0.1:1' }, 'bad-origin'],
    ['a page without an origin of its own', { origin: 'null' }, 'bad-origin'],
  ])('rejects %s', async (_title, headers: Record<string, string>, code) => {
    const { url } = await serve(ballGame());
    for (const path of ['', 'api/state', 'api/search']) {
      const reply = await get(url + path, headers);
      expect(reply.status).toBe(403);
      expect(JSON.parse(reply.body)).toMatchObject({ error: { code } });
    }
  });

  it('is read-only', async () => {
    const { url } = await serve(ballGame());
    for (const method of ['POST', 'PUT', 'DELETE', 'OPTIONS']) {
      expect((await get(url, {}, method)).status).toBe(405);
    }
  });

  it('reports a port that is in use', async () => {
    const { url } = await serve(ballGame());
    const port = Number(new URL(url).port);
    const second = serveExplorer(ballGame(), { port, bounds, command: '' });
    await expect(second).rejects.toMatchObject({
      code: 'port-taken',
      message: expect.stringContaining(String(port)),
      remedy: expect.stringContaining('--port'),
    });
  });

  it.each(['an invariant', 'the properties'])('returns model-failed if %s throws, and keeps running', async (what) => {
    const healthy = ballGame({ maxPasses: 20 });
    const breaks = (): never => assert(false, 'the ball is somewhere') as never;
    const broken: typeof healthy =
      what === 'an invariant'
        ? { ...healthy, next: (state, action) => (state.passes === 1 ? breaks() : healthy.next(state, action)) }
        : { ...healthy, properties: healthy.properties.map((property) => ({ ...property, holds: breaks })) };
    const { url } = await serve(broken);
    await expect
      .poll(async () => JSON.parse((await get(`${url}api/search`)).body).description)
      .toMatch(/^Failed: the model failed: the ball is somewhere/);
    const path = searchBreadthFirst({
      ...healthy,
      properties: [healthy.properties[1]!],
    });
    const fingerprints =
      what === 'an invariant' ? fingerprintsOf(healthy, present(path.findings[0]?.path, 'seen')) : [];
    const reply = await get(`${url}api/state/${fingerprints.join('/')}`);
    expect(reply.status).toBe(500);
    expect(JSON.parse(reply.body)).toEqual({
      error: { code: 'model-failed', message: 'the model failed: the ball is somewhere' },
    });
    expect((await get(`${url}api/model`)).status).toBe(200);
  });

  it('reports a path that cannot be replayed', async () => {
    const healthy = ballGame();
    let callCount = 0;
    const nondeterministic: typeof healthy = {
      ...healthy,
      initialStates: () => (callCount++ === 0 ? healthy.initialStates() : []),
    };
    const { url } = await serve(nondeterministic);
    await expect.poll(async () => (await get(`${url}api/search`)).status).toBe(500);
    expect((await get(`${url}api/model`)).status).toBe(200);
  });

  it('stays responsive during a search', async () => {
    const { url } = await serve(raftModel({ ...defaultScope, nodes: 4, symmetry: false }), 100);
    const replies = await Promise.all(Array.from({ length: 20 }, () => get(`${url}api/search`)));
    expect(replies.map((reply) => reply.status)).toEqual(Array(20).fill(200));
    expect(JSON.parse((await get(`${url}api/search`)).body)).toMatchObject({ status: 'searching' });
  });
});
