import { execFile } from 'node:child_process';
import { ChaosError } from '../../base/errors.ts';

/**
 * Runs a command with `input` on its stdin, and resolves to its stdout. If the command fails,
 * rejects with its stderr.
 */
export function exec(command: string, args: readonly string[], input = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(command, args, { encoding: 'utf8' }, (error, stdout, stderr) => {
      if (error === null) {
        resolve(stdout);
      } else {
        reject(new ChaosError('command-failed', `${command} ${args.join(' ')}: ${stderr.trim() || error.message}`));
      }
    });
    // The pipe breaks if the command exits without reading its input. Ignore that error, since the
    // exit is already handled above.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(input);
  });
}
