// A test's tag says how long it takes, and its file's name what it needs: `*.docker.*` a Docker
// engine, and `*.kubernetes.*` the cluster of test/kubernetes/cluster.sh. `--mode` selects one
// tier; without it, all tiers of the given files run. See "Tests" in CONTRIBUTING.md.
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, relative, resolve } from 'node:path';
import { configDefaults, defineConfig, type Plugin } from 'vitest/config';
import type { ProjectConfig } from 'vitest/node';
import { TierReporter } from './test/support/reporter.ts';
import { scaled } from './test/support/scale.ts';
import { type Tier, tagsFilterOf, tiers, tiersIn } from './test/support/tiers.ts';
import { v8Flags } from './test/support/v8-flags.ts';

if (process.platform === 'win32') {
  process.stderr.write('The tests do not run on Windows. Use WSL (https://learn.microsoft.com/windows/wsl/install).\n');
  process.exit(1);
}

/** Quick tests that load nothing from dist/, so that they can run from source without a build. */
const pure =
  /^test\/(raft|raft-rules|node\/monitors|simulator\/world|checker|history)\/(?!.*\b(convergence|corpus|generated|mutants|samples|field-names|maelstrom)\.test)/;

const slowTimeoutMs = 1_200_000;

/** Resolves imports of src/ to dist/, since child processes and threads cannot run TypeScript. */
const compiledSources: Plugin = {
  name: 'compiled-sources',
  enforce: 'pre',
  resolveId(source, importer = '') {
    if (!/^\.{1,2}\/.*\.ts$/.test(source)) {
      return null;
    }
    const path = relative('src', resolve(dirname(importer), source));
    // Scripts of pages are compiled to one file for each page.
    if (path.startsWith('..') || path.startsWith('report/browser')) {
      return null;
    }
    return resolve('dist', path.replace(/\.ts$/, '.js'));
  },
};

/** A project that builds first, and tests the compiled code as it is shipped. */
function built(test: ProjectConfig, ...setups: string[]) {
  return {
    extends: true as const,
    plugins: [compiledSources],
    test: { ...test, globalSetup: ['test/support/build-setup.ts', ...setups] },
  };
}

interface TestFile {
  readonly path: string;
  readonly tiers: readonly Tier[];
}

function findTestFiles(folder: string): TestFile[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) {
      return entry.name === 'node_modules' ? [] : findTestFiles(path);
    }
    return path.endsWith('.test.ts') ? [{ path, tiers: tiersIn(readFileSync(path, 'utf8')) }] : [];
  });
}

function projectOf({ path, tiers }: TestFile, tier: Tier | undefined) {
  if (path.includes('.kubernetes.')) {
    return 'kubernetes';
  }
  if (path.includes('.docker.')) {
    return 'docker';
  }
  // A whole tier needs a build anyway, and compiled code runs faster.
  if (tier === undefined && pure.test(path) && tiers.every((used) => used === 'quick')) {
    return 'pure';
  }
  // Files with quick tests share processes, because loading the harness takes longer than they do.
  // But a search of the model checker reserves a gigabyte that is given back late, and a process
  // that holds many can start no others. So the tests that both search and fork get their own.
  const isShared = tiers.includes('quick') && (tier === 'quick' || tier === 'integration');
  if (!isShared || path.startsWith('test/cli/commands/model-')) {
    return 'isolated';
  }
  return path.startsWith('test/model/') ? 'model' : 'local';
}

function projectsOf(tier: Tier | undefined) {
  const files = findTestFiles('test').filter((file) => tier === undefined || file.tiers.includes(tier));
  const named = (name: ReturnType<typeof projectOf>) => ({
    name,
    tagsFilter: tier && [tagsFilterOf(tier)],
    include: files.filter((file) => projectOf(file, tier) === name).map(({ path }) => path),
  });
  const kubernetes = built({ ...named('kubernetes'), fileParallelism: false, testTimeout: slowTimeoutMs });
  const isKubernetesRequested = process.argv.slice(2).some((arg) => /[=.]kubernetes\b|^kubernetes$/.test(arg));

  return [
    built(named('docker'), 'test/support/docker-setup.ts'),
    built(named('isolated')),
    built({ ...named('local'), isolate: false }),
    built({ ...named('model'), isolate: false }),
    { extends: true as const, test: { ...named('pure'), isolate: false } },
    ...(isKubernetesRequested ? [kubernetes] : []),
  ];
}

function selection(mode: string) {
  const tier = tiers.find((name) => name === mode);
  const projects = projectsOf(tier);
  return tier ? { projects, reporters: [new TierReporter(tier)] } : { projects };
}

export default defineConfig(({ mode }) => ({
  test: {
    ...selection(mode),
    tags: [
      { name: 'integration', description: 'Real time or whole runs. CI runs these.' },
      { name: 'slow', description: 'Too slow for every commit. These run nightly.', timeout: slowTimeoutMs },
    ],
    globalSetup: ['test/support/skipped-setup.ts', 'test/support/seed-setup.ts'],
    setupFiles: ['test/support/fast-check-setup.ts', 'test/support/coverage-setup.ts'],
    // Many tests wait for containers, sockets or timers, which leaves room for more workers.
    maxWorkers: availableParallelism() + 1,
    // Tests provoke the library's warnings on purpose.
    execArgv: [...v8Flags, '--disable-warning=RaftWarning'],
    maxConcurrency: 3,
    // Timeouts are only for hangs, and must hold on a busy machine. A test that hangs still fails,
    // with its name, before CI gives up.
    testTimeout: scaled(420_000),
    hookTimeout: 600_000,
    expect: { poll: { timeout: 120_000 } },
    server: { deps: { external: [/\/dist\//] } },
    // Watch mode cannot see which sources a test reaches through dist/.
    forceRerunTriggers: [...configDefaults.forceRerunTriggers, '**/src/**'],
  },
}));
