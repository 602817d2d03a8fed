import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';
import { reachableFrom, sourceOf } from '../support/modules.ts';

/**
 * Used by a `Raft` that is given no ports. The runs below, in which the real world is trapped, show
 * that each node gets some.
 */
const withoutPorts = ['raft/environment.ts'];

/** Everything that a simulated history comes from. */
const simulated = reachableFrom(
  ['controller/run.ts', 'cluster/sim/sim-cluster.ts', 'node/raft.ts', 'history/writer.ts'],
  // The checkers that decide whether final reads have converged are pure. That module only adds
  // time and memory limits for the others. The watchdog only gets heartbeats, and returns nothing.
  // Checks of a prefix replace those limits by counts, and only containers need their subprocess.
  [
    ...withoutPorts,
    'controller/check/workload-checkers.ts',
    'base/subprocess/watchdog.ts',
    'controller/check/search-limits.ts',
    'controller/check/prefix-process.ts',
  ],
);

/** The files that use real time, randomness or I/O on purpose, with the reason. */
const exceptions: Readonly<Record<string, string>> = {
  'base/subprocess/source-files.ts': 'reads the source maps of this build, which never change',
  'simulator/world/clock.ts': 'lets promise continuations run',
  'raft/checksum.ts': 'computes checksums with node:zlib, which has no other effect',
  'raft/codec/plain-data.ts': 'encodes the `Buffer` and `Date` values that it is given',
  'raft/captured-result.ts': 'copies and compares the values that it is given',
  'base/secrets/secrets.ts': 'decodes URLs with node:querystring, which has no other effect',
  'raft/diagnostics.ts': 'publishes on a diagnostics channel, which calls its subscribers at once',
  'raft/local-application.ts': 'lifts the listener limit of a signal with node:events, which has no other effect',
  'raft/driver/guarded-state-machine.ts': "waits for a user's stream with node:stream, and creates none",
  'base/bind-context.ts': 'restores the context of `AsyncLocalStorage`, and calls its callback at once',
  'node/probe/creation.ts': 'subscribes to that channel',
  'system/raft-library.ts': 'computes SHA-256 with node:crypto, and joins a path',
  'raft/storage/manifest.ts': 'computes SHA-256 with node:crypto, which has no other effect',
  'simulator/tracing/traffic-explainer.ts': 'decodes URLs with node:querystring, which has no other effect',
  'raft/certificates.ts': 'writes the dates of certificates, which only real networks have',
  'system/image.ts': 'imports nothing but types',
  'base/real/package-folder.ts': 'finds the folder of this package, once, when it is loaded',
  'base/subprocess/call-stack.ts': 'converts URLs to paths, which has no other effect',
  'cluster/stack-origin.ts': 'shortens the path of a crash site, which is not part of the history',
  'controller/signature.ts': 'parses a path with node:path, which has no other effect',
  'node/raft.ts': 'finds the files for the image of containers, once, when it is loaded',
  'base/format.ts': 'writes numbers for people, once the run is over',
  'cluster/sim/spool.ts': 'keeps text on disk, and returns the same text',
  'cluster/sim/collect.ts': 'writes the logs when the run is over',
};

describe('simulated code uses no real time, randomness or I/O', () => {
  const bans: readonly (readonly [what: string, pattern: RegExp])[] = [
    ['I/O', /from 'node:/],
    ['real time', /\bDate\b(?!\.UTC\()|\bperformance\.|process\.hrtime/],
    ['a real timer', /\bset(Timeout|Interval|Immediate)\b|queueMicrotask|nextTick/],
    ['randomness of its own', /Math\.random|crypto\b/],
    [
      'a function whose last bit may differ',
      /Math\.(?!(floor|ceil|round|trunc|min|max|abs|sqrt|imul|clz32|random)\b)|\*\*/,
    ],
    ['a package that has not been looked at', /from '(?!node:|pure-rand\/|valibot')[\w@]/],
    ['an order that depends on the language', /localeCompare|toLocale|Intl\./],
  ];

  it('covers the expected files', () => {
    for (const file of [
      'node/program/node.ts',
      'raft/driver/driver.ts',
      'raft/storage/file-storage.ts',
      'nemesis/faults/disk.ts',
    ]) {
      expect(simulated).toContain(file);
    }
    expect(Object.keys(exceptions).filter((file) => !simulated.includes(file))).toEqual([]);
  });

  it.each(simulated.filter((file) => exceptions[file] === undefined))('%s', (file) => {
    const text = sourceOf(file);
    expect(bans.filter(([, pattern]) => pattern.test(text)).map(([description]) => description)).toEqual([]);
  });

  it.each([
    ["from 'node:fs'", 'I/O'],
    ['Date.now()', 'real time'],
    ['new Date()', 'real time'],
    ['setTimeout(f)', 'a real timer'],
    ['process.nextTick(f)', 'a real timer'],
    ['Math.random()', 'randomness of its own'],
    ['crypto.getRandomValues(a)', 'randomness of its own'],
    ['Math.atan2(1, 2)', 'a function whose last bit may differ'],
    ['Math.log(x)', 'a function whose last bit may differ'],
    ['2 ** x', 'a function whose last bit may differ'],
    ["from 'lodash'", 'a package that has not been looked at'],
    ['a.localeCompare(b)', 'an order that depends on the language'],
  ])('detects %s', (sample, ban) => {
    expect(bans.filter(([, pattern]) => pattern.test(sample)).map(([description]) => description)).toEqual([ban]);
  });
});

describe('the simulation and the containers run the same program', () => {
  const container = reachableFrom(['node/program/main.ts'], withoutPorts);

  it('except for the port implementations', () => {
    const nodeFiles = (files: readonly string[]) =>
      files.filter((file) => /^(node\/program|raft)\//.test(file) && file !== 'node/program/main.ts').sort();
    const used = nodeFiles(container);
    expect(used.length).toBeGreaterThan(30);
    expect(nodeFiles(simulated)).toEqual(expect.arrayContaining(used));
    const others = container.filter((file) => !simulated.includes(file));
    expect(others.filter((file) => !file.startsWith('base/real/'))).toEqual(['node/program/main.ts']);
  });

  it('which the program does not import', () => {
    const ports = container.filter((file) => /^(node\/program|raft)\//.test(file) && file !== 'node/program/main.ts');
    const dependents = ports.filter((file) => /base\/(memory|real)\//.test(sourceOf(file)));
    expect(dependents).toEqual([]);
  });
});

describe('a run with real time, randomness and I/O trapped', { tags: 'slow' }, () => {
  interface Trapped {
    readonly seed: number;
    readonly nemeses: readonly string[];
    readonly timeLimitMs: number;
    readonly leak?: string;
  }
  /** All runs share one process, because the first run costs as much as the next four. */
  function trapped(runs: readonly Trapped[]): { readonly historySha256: string; readonly caught: readonly string[] }[] {
    const args = [join(import.meta.dirname, 'trapped-run.mjs'), JSON.stringify(runs)];
    const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    const lines = stdout.trimEnd().split('\n');
    expect(lines, stderr).toHaveLength(runs.length);
    return lines.map((line) => JSON.parse(line));
  }

  it('completes deterministically under every fault', () => {
    const nemeses = nodeNemesisKinds.map(({ name }) => `${name}:every=6:for=3`);
    const [first, other, second] = trapped([7, 8, 7].map((seed) => ({ seed, nemeses, timeLimitMs: 6000 })));
    expect(first).toEqual({ historySha256: expect.stringMatching(/^[0-9a-f]{64}$/), caught: [] });
    expect(second).toEqual(first);
    expect(other?.historySha256).not.toBe(first?.historySha256);
  });

  it('is caught if a node that is started again calls the real world, though the node only seems to die of it', () => {
    const leaks = ['now', 'random', 'readFileSync', 'getRandomValues', 'setTimeout', 'nextTick', 'Date'];
    // The leak triggers as soon as a node restarts.
    const runs = trapped(leaks.map((leak) => ({ seed: 7, nemeses: ['kill:every=2:for=1'], timeLimitMs: 4000, leak })));
    expect(runs.map(({ caught }) => caught)).toEqual(leaks.map((leak) => [leak]));
  });
});
