import { asChaosError } from '../errors.ts';
import type { SubprocessRequest, SubprocessResponse } from './subprocess.ts';
import { startWatchdog } from './watchdog.ts';

type Handler = (task: unknown, onProgress: (line: string) => void) => Promise<unknown>;

const respond = (response: SubprocessResponse): void => void process.send?.(response, undefined, {}, () => undefined);

function fail(thrown: unknown): void {
  const { name, code, message, remedy } = asChaosError(thrown, 'internal error');
  respond({ kind: 'error', name, code, message, remedy });
}

process.on('uncaughtExceptionMonitor', (error) => {
  if (process.listenerCount('uncaughtException') === 0) fail(error);
});
process.on('disconnect', () => process.exit());
process.on('message', async ({ module, task }: SubprocessRequest) => {
  // The channel must not keep the process alive, or a task that waits for nothing would hang.
  process.channel?.unref();
  try {
    startWatchdog(4);
    const { default: handle } = (await import(module)) as { readonly default: Handler };
    respond({ kind: 'result', value: await handle(task, (line) => respond({ kind: 'progress', line })) });
  } catch (thrown) {
    fail(thrown);
  }
  process.channel?.ref();
});
