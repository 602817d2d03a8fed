// A test file's name says what it needs: `*.docker.*` a Docker engine, `*.integration.*` and
// `*.slow.*` time, and `*.kubernetes.*` the cluster of test/kubernetes/cluster.sh. See "Tests" in
// CONTRIBUTING.md.
import { availableParallelism } from 'node:os';
import { dirname, relative, resolve } from 'node:path';
import { configDefaults, defineConfig, type Plugin } from 'vitest/config';
import type { ProjectConfig } from 'vitest/node';
import { scaled } from './test/support/scale.ts';
import { v8Flags } from './test/support/v8-flags.ts';

const docker = 'test/**/*.docker.test.ts';
const longTiers = ['integration', 'slow'];
const filesOf = (suffix: string): string => `test/**/*.${suffix}.test.ts`;
const kubernetes = 'test/**/*.kubernetes.test.ts';

/** Tests that load nothing from dist/, so that they can run from source without a build. */
const pure = [
  'test/{raft,raft-rules,simulator/world}/**/*.test.ts',
  'test/checker/**/!(convergence|corpus|generated|mutants|samples).test.ts',
  'test/history/!(field-names|maelstrom).test.ts',
];

/**
 * A search of the model checker reserves a gigabyte that is given back late. A process that holds
 * many can start no others, so these tests share their processes only with each other.
 */
const model = 'test/model/**/*.test.ts';

/** These get a process per file, because they both search and fork. */
const isolated = ['test/cli/model-*.test.ts'];

const dockerSetup = 'test/support/docker-setup.ts';
const slowTimeouts = { testTimeout: 1_200_000, hookTimeout: 600_000 };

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
    if (path.startsWith('..') || path.startsWith('browser')) {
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

/** Most quick files share processes, because loading the harness takes longer than they do. */
function quickProjects(fromSource: string[]) {
  const exclude = [...configDefaults.exclude, docker, ...longTiers.map(filesOf), kubernetes];
  return [
    built({ name: 'docker', include: [docker], isolate: false }, dockerSetup),
    built({ name: 'isolated', include: isolated, exclude }),
    built({
      name: 'local',
      include: ['test/**/*.test.ts'],
      exclude: [...exclude, ...isolated, model, ...fromSource],
      isolate: false,
    }),
    built({ name: 'model', include: [model], exclude, isolate: false }),
    { extends: true as const, test: { name: 'pure', include: fromSource, exclude, isolate: false } },
  ];
}

function longProjects(tier: string) {
  const withDocker = filesOf(`docker.${tier}`);
  // An integration test that hangs must fail, with its name, before CI gives up.
  const timeouts = tier === 'slow' ? slowTimeouts : { testTimeout: scaled(420_000), hookTimeout: 420_000 };
  return [
    built({ name: tier, include: [filesOf(tier)], exclude: [withDocker], ...timeouts }),
    built({ name: `docker-${tier}`, include: [withDocker], ...timeouts }, dockerSetup),
  ];
}

const kubernetesProject = built({ name: 'kubernetes', include: [kubernetes], fileParallelism: false, ...slowTimeouts });

/** Whether the command line names a tier, as its project or in the name of a test file. */
function isRequested(tier: string): boolean {
  const pattern = new RegExp(`^--project=.*${tier}$|^${tier}$|\\.${tier}\\b`);
  return process.argv.slice(2).some((arg) => pattern.test(arg));
}

export default defineConfig(({ mode }) => ({
  test: {
    projects: [
      // `npm test` builds anyway, and compiled code runs faster.
      ...quickProjects(mode === 'dist' ? [] : pure),
      ...longTiers.filter(isRequested).flatMap(longProjects),
      ...(isRequested('kubernetes') ? [kubernetesProject] : []),
    ],
    globalSetup: ['test/support/skipped-setup.ts'],
    // Many tests wait for containers, sockets or timers, which leaves room for more workers.
    maxWorkers: availableParallelism() + 1,
    execArgv: v8Flags,
    maxConcurrency: 3,
    testTimeout: scaled(120_000),
    hookTimeout: 180_000,
    // The default of one second is too short for a busy machine.
    expect: { poll: { timeout: 30_000 } },
    server: { deps: { external: [/\/dist\//] } },
    // Watch mode cannot see which sources a test reaches through dist/.
    forceRerunTriggers: [...configDefaults.forceRerunTriggers, '**/src/**'],
  },
}));
