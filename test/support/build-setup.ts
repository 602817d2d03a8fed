import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';

/** The compiler's exit status if it has found type errors, but has written all files. */
const typeErrorStatus = 2;

/** Brings dist/ up to date before the tests that use it, and before each rerun in watch mode. */
export default function setup(project: TestProject): void {
  build();
  project.onTestsRerun(build);
}

function build(): void {
  const script = join(import.meta.dirname, '../../scripts/build.mjs');
  const { status } = spawnSync(process.execPath, [script], { stdio: 'inherit' });
  // Type errors fail `npm run lint`. They need not keep anyone from running a test.
  if (status !== 0 && status !== typeErrorStatus) {
    throw new Error('the build failed: fix the errors above');
  }
}
