import { UsageError } from '../errors.ts';

/** Throws `unsupported-platform` on Windows. `alternative` is appended to the remedy. */
export function refuseOnWindows(feature: string, alternative = ''): void {
  if (process.platform === 'win32') {
    throw new UsageError('unsupported-platform', `${feature} is not supported on Windows`, {
      remedy: `Use WSL (https://learn.microsoft.com/windows/wsl/install).${alternative}`,
    });
  }
}
