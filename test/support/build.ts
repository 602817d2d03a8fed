import { execFile } from 'node:child_process';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

/**
 * Compiles the package, the scripts of its pages and the examples into `dist`, for tests that run
 * them in containers or child processes. Fast if nothing has changed.
 */
export async function buildProgram(): Promise<void> {
  await run('scripts/build.mjs');
}

function run(...args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { cwd: root }, (error, stdout, stderr) => {
      // The compiler's status 2 means that there are type errors, but all files were written.
      // Another check reports the errors.
      if (error === null || error.code === 2) {
        resolve();
      } else {
        reject(new Error(`${args.join(' ')} failed: ${stdout || stderr}`));
      }
    });
  });
}
