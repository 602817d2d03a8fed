// Runs tests, and writes their coverage of src/ to coverage/index.html:
//
//   npm run coverage                                 the quick tests
//   npm run coverage -- --mode=integration test/api  any other arguments of `vitest run`
//
// Tests start child processes, of src/ and of dist/, which vitest's own coverage cannot measure.
// Code that runs in a container, in a browser, or in a process that is killed, is not counted.
import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join, resolve } from 'node:path';

process.chdir(join(import.meta.dirname, '..'));

const run = (args, env = {}) =>
  spawnSync(process.execPath, args, { stdio: 'inherit', env: { ...process.env, ...env } }).status ?? 1;

rmSync('coverage', { recursive: true, force: true });
const selection = process.argv.length > 2 ? process.argv.slice(2) : ['--mode=quick'];
const testStatus = run(['node_modules/vitest/vitest.mjs', 'run', ...selection], {
  NODE_V8_COVERAGE: resolve('coverage/tmp'),
  // V8 counts less precisely in cached code.
  NODE_DISABLE_COMPILE_CACHE: '1',
});

// The bundle has source maps. The compiled modules get theirs only now, or each process would copy
// all of them into its coverage. They shift no code, and without its stamp the next build removes
// them.
rmSync('dist/.build-stamp', { force: true });
run(['node_modules/typescript-native/bin/tsc', '--project', 'tsconfig.build.json', '--inlineSourceMap']);
const reportStatus = run([
  ...['node_modules/c8/bin/c8.js', 'report', '--merge-async'],
  ...['--include=src/**/*.ts', '--include=dist/**/*.js', '--exclude=dist/examples/**'],
  ...['--reporter=html', '--reporter=json', '--reporter=text-summary'],
]);
rmSync('coverage/tmp', { recursive: true, force: true });
process.exitCode = testStatus || reportStatus;
