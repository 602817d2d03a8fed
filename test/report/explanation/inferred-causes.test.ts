// @module-tag integration

import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type ChaosOptions, runChaos } from '../../../src/index.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';

/** Returns a program that responds with the value of `expression`, which is on its first line. */
const programOf = (expression: string) => `const generate = async () => ${expression};
  const fs = require('node:fs');
  const { randomUUID } = require('node:crypto');
  const sleep = require('node:timers/promises').setTimeout;
  const ask = (ms = 60000) => fetch('http://store/', { signal: AbortSignal.timeout(ms) }).then((r) => r.json());
  const tryStore = () => ask(50).catch(() => {});
  fs.mkdirSync('/data', { recursive: true });
  fs.appendFileSync('/data/count', '');
  const stored = () => fs.statSync('/data/count').size;
  const increment = () => (fs.appendFileSync('/data/count', '.'), stored());
  let count = 0;
  require('node:http').createServer((_, response) => generate().then(
    (id) => response.end(JSON.stringify(id)),
    () => response.writeHead(500).end(),
  )).listen(80);`;

/** Runs a service that must have an anomaly of this kind. Returns the cause from `assertValid`. */
function causeOf(kind: string, expression: string, options: ChaosOptions) {
  const files = {
    'server.cjs': programOf(expression),
    'store.cjs': programOf('++count'),
    'system.ts': moduleOf(`dependencies: { store: { program: './store.cjs', port: 80, optional: true } }`),
  };
  return withService(files, async (_, folder) => {
    const paths = { system: join(folder, 'system.ts'), runsDir: join(folder, 'runs') };
    const result = await runChaos({ backend: 'sim', seed: 1, rate: 10, timeLimit: '10s', ...paths, ...options });
    expect(result.anomalies.map((anomaly) => anomaly.kind)).toContain(kind);
    const error = await Promise.resolve().then(result.assertValid).catch(String);
    // A cause in parentheses belongs to a later finding.
    return /^Cause: ([^(].*)/m.exec(String(error))?.[1];
  });
}

const slow = { tags: 'slow' };

describe('the cause of a repeated id', () => {
  const nemesis = 'kill:nodes=n1:at=1:for=0.2';

  it('is the restart of a node that counts in memory', async () => {
    expect(await causeOf('duplicated', '++count', { nemesis })).toMatch(/id 1 .* restart of n1 \(fault F1, kill/);
  });

  it.each<[string, string, ChaosOptions, RegExp]>([
    ['the final restart', '++count', { nemesis: 'none', finalRestart: 'all' }, /restart of n1.*final restart/],
    [
      'a clock fault too',
      '++count',
      { nemesis: `${nemesis},clock:nodes=n1:at=0.5:for=2` },
      /Possibly .* clock that fault F1/,
    ],
    ['a rolling restart', '++count', { nemesis: 'restart:at=1' }, /restart of n1.*F1, restart/],
    ['the restart of a shared counter', 'ask()', { nemesis: 'kill:nodes=store:at=2:for=0.2', nodes: 2 }, /of store \(/],
  ])('may be %s', slow, async (_, expression, options, cause) => {
    expect(await causeOf('duplicated', expression, options)).toMatch(cause);
  });

  it.each<[string, string, ChaosOptions]>([
    ['requests race', '{ const id = stored(); await sleep(id > 20 ? 100 : 0); increment(); return id; }', { nemesis }],
    ['two nodes count separately', 'increment()', { nemesis, nodes: 2 }],
    ['the counter wraps around', 'increment() % 40', { nemesis: 'kill:nodes=n1:every=1:for=0.2' }],
  ])('is not a restart if %s', slow, async (_, expression, options) => {
    expect(await causeOf('duplicated', expression, options)).toBeUndefined();
  });
});

describe('the cause of a failed request while an optional dependency is away', () => {
  const outage = (fault: string) => ({ nemesis: `${fault}:nodes=store:at=1:for=8` });
  const needsStore = '(await ask(), randomUUID())';

  it('names the request, the dependency, its fault and the line of the call', async () => {
    expect(await causeOf('unexplained-timeout', needsStore, outage('pause'))).toMatch(
      /`generate` on n1 waits for .* store is paused in fault F1 .* no response \(at server.cjs:5\)/,
    );
  });

  it.each<[string, ChaosOptions, RegExp]>([
    ['unexplained-error', outage('kill'), /fails without .* store is down .*server.cjs:5/],
    ['unexplained-timeout', outage('partition'), /waits for .* store is unreachable .*server.cjs:5/],
    // The last third of the requests wait until the store is back, and then succeed.
    ['unexplained-timeout', { nemesis: 'pause:nodes=store:at=1:for=16', opTimeout: '6s', timeLimit: '20s' }, /waits/],
    ['unexplained-error', { ...outage('kill'), seeds: 2 }, /fails without .* store is down/],
  ])('is found for an %s with %j', slow, async (kind, options, cause) => {
    expect(await causeOf(kind, needsStore, options)).toMatch(cause);
  });

  it.each([
    ['one request is slow', 'unexplained-timeout', 'if (++count === 60) await sleep(9000)'],
    ['a burst of requests fails', 'unexplained-error', 'if (++count > 55 && count < 70) throw 0'],
    ['the failures outlast it', 'unexplained-error', 'if (++count > 20 && count % 2) throw 0'],
  ])('is not the outage if %s for another reason', slow, async (_, kind, bug) => {
    const expression = `{ await tryStore(); ${bug}; return randomUUID(); }`;
    expect(await causeOf(kind, expression, outage('pause'))).toBeUndefined();
  });
});
