import { readdirSync, readFileSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { defineConfig } from 'vitest/config';

/**
 * Some tests have a long form: they take how much they do from these variables. `npm run check` runs their short form with all
 * other tests, `npm run check:long` runs their long form alone.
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

/** The tests whose text has something that matches. */
function testsWith(pattern: RegExp): string[] {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => `test/${name}`)
    .filter((path) => pattern.test(readFileSync(path, 'utf8')));
}

/**
 * The long form of tests without Docker takes half an hour on a slow machine. So CI makes one part of it for each commit, such as `2/4`.
 */
const [part = 1, parts = 1] = (process.env['RAFT_CHAOS_PART'] ?? '1/1').split('/').map(Number);
const isInPart = (_path: string, place: number): boolean => !isLong || place % parts === part - 1;

/** `checkRandomly` takes more runs in its long form. */
const hasLongForm = new RegExp([...Object.keys(longForm), 'support/long', 'checkRandomly'].join('|'));
const wanted = testsWith(isLong ? hasLongForm : /./);
const onDocker = testsWith(/needsDocker\(\)/);
/** Tests of the Raft library on real sockets and disks, which run both with and without `thread`. */
const inBothModes = testsWith(/await configs\(/).filter((path) => path !== 'test/raft/threaded.test.ts');
/** Searches of the model checker, and programs whose end is that of their process. */
const ofModel = wanted.filter((path) => /^test\/(model\/|hosted\/|cli\/model-)/.test(path));

/**
 * Tests import the sources by their names, and get the compiled modules, as they are shipped: vitest would compile them again for
 * each process, and they would be loaded twice where a test also runs the program.
 */
const compiledSources = {
  name: 'compiled-sources',
  enforce: 'pre' as const,
  resolveId(source: string, importer = '') {
    if (!/^\.{1,2}\/.*\.ts$/.test(source)) return null;
    const path = relative('src', resolve(dirname(importer), source));
    // Scripts of pages are compiled to one file for each page.
    if (path.startsWith('..') || path.startsWith('browser')) return null;
    return resolve('dist', path.replace(/\.ts$/, '.js'));
  },
};

export default defineConfig({
  plugins: [compiledSources],
  test: {
    env: isLong ? { ...longForm, ...process.env } : {},
    globalSetup: ['test/support/global-setup.ts'],
    testTimeout: isLong ? 1_200_000 : 120_000,
    hookTimeout: 180_000,
    // Random inputs stay the same in a second try. So it passes only if timing was the cause, as on a busy machine.
    retry: isLong ? 1 : 0,
    // The compiled program is run as it is shipped.
    server: { deps: { external: [/\/dist\//] } },
    projects: [
      {
        extends: true,
        test: {
          name: 'docker',
          globalSetup: ['test/support/docker-setup.ts'],
          include: wanted.filter((path) => onDocker.includes(path)),
          // Clusters in containers mostly wait. So `npm run check` runs them beside the other projects.
          maxWorkers: 2,
          maxConcurrency: 3,
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: 'local',
          include: wanted.filter((path) => !onDocker.includes(path) && !ofModel.includes(path)).filter(isInPart),
          // A process for each file would take half a second of processor time, which is more than most of them need.
          isolate: false,
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'thread',
          include: wanted.filter((path) => inBothModes.includes(path)).filter(isInPart),
          env: { RAFT_CHAOS_TEST_THREAD: 'true' },
          isolate: false,
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'model',
          include: ofModel.filter(isInPart),
          // Each search reserves a gigabyte that is given back late. A process that holds many can start no others.
          maxWorkers: 2,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
});
