import { dirname, relative, resolve } from 'node:path';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/**
 * Some tests have a long form: they take how much they do from these variables. `npm run check` runs all tests in their short form,
 * and `npm run check:long` runs all tests in their long form.
 */
const longForm: Readonly<Record<string, string>> = {
  /** Whatever is long or short, and has no amount. */
  RAFT_CHAOS_LONG: 'true',
  /** Random histories that a checker is compared with brute force on. */
  RAFT_CHAOS_HISTORIES: '1000',
  /** Random changes of bytes in frames and files. */
  RAFT_CHAOS_FUZZ: '40000',
  /** Damaged history files. */
  RAFT_CHAOS_FUZZ_RUNS: '60',
  /** Random schedules of the protocol. */
  RAFT_CHAOS_SCHEDULES: '400',
  /** Controllers killed amid a run. */
  RAFT_CHAOS_KILLS: '3',
};

const isLong = process.env['RAFT_CHAOS_LONG'] === 'true';

/** Tests that need a Docker engine. */
const onDocker = 'test/**/*.docker.test.ts';
/**
 * Docker tests whose short form runs in the gate, so that their long form need not run for every commit. Each may take minutes, so they are
 * dealt out evenly: vitest's own sharding goes by a hash, and could put the slowest together. The other Docker tests are in every shard.
 */
const shardedOnDocker = [
  'cli/controller-killed',
  'cli/init',
  'cli/run',
  'cli/run-shutdown',
  'cluster/cluster',
  'cluster/compose-project',
  'cluster/conformance',
  'cluster/images',
  'cluster/processes',
  'cluster/program',
  'cluster/systems',
].map((name) => `test/${name}.docker.test.ts`);
const [shard = 1, shardCount = 1] = process.env['RAFT_CHAOS_TEST_SHARD']?.split('/').map(Number) ?? [];
const inOtherShards = shardedOnDocker.filter((_, index) => index % shardCount !== shard - 1);
/** Tests that need the cluster of `test/kubernetes/cluster.sh`. Only `npm run test:kubernetes` runs them. */
const onKubernetes = 'test/**/*.kubernetes.test.ts';
/** Searches of the model checker, and simulated programs that may end their process. */
const isolated = ['test/{model,simulator/nodejs,simulator/tracing}/**/*.test.ts', 'test/cli/model-*.test.ts'];

/**
 * Tests import the sources by their names, and get the compiled modules, as they are shipped: vitest would compile them again for
 * each process, and they would be loaded twice where a test also runs the program.
 */
const compiledSources = {
  name: 'compiled-sources',
  enforce: 'pre' as const,
  resolveId(source: string, importer = '') {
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

/** The settings and tutorials in Docker take many minutes. Neither their size nor their short form shows that, so they would start last and run alone. */
class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isSlowest = ({ moduleId }: TestSpecification) => Number(/\/(settings|tutorials)\.docker\./.test(moduleId));
    return (await super.sort(files)).toSorted((a, b) => isSlowest(b) - isSlowest(a));
  }
}

export default defineConfig({
  plugins: [compiledSources],
  test: {
    env: isLong ? { ...longForm, ...process.env } : {},
    globalSetup: ['test/support/global-setup.ts'],
    testTimeout: isLong ? 1_200_000 : 120_000,
    hookTimeout: isLong ? 600_000 : 180_000,
    sequence: { sequencer: SlowestFirst },
    // The default of one second is too short for a busy machine. A condition that holds ends the wait at once.
    expect: { poll: { timeout: 30_000 } },
    // The compiled program is run as it is shipped.
    server: { deps: { external: [/\/dist\//] } },
    projects: [
      {
        extends: true,
        test: {
          name: 'docker',
          globalSetup: ['test/support/docker-setup.ts'],
          include: [onDocker],
          exclude: isLong ? inOtherShards : [],
          // Clusters in containers mostly wait. So `npm run check` runs them beside the other projects.
          maxWorkers: isLong ? 3 : 2,
          maxConcurrency: 3,
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: 'local',
          include: ['test/**/*.test.ts'],
          exclude: [onDocker, onKubernetes, ...isolated],
          // A process for each file would take half a second of processor time, which is more than most of them need.
          isolate: false,
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'model',
          include: isolated,
          exclude: [onDocker],
          // Each search reserves a gigabyte that is given back late. A process that holds many can start no others.
          maxWorkers: 2,
          sequence: { groupOrder: 2 },
        },
      },
      {
        extends: true,
        test: {
          name: 'kubernetes',
          include: [onKubernetes],
          testTimeout: 1_200_000,
          hookTimeout: 600_000,
          maxWorkers: 1,
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
});
