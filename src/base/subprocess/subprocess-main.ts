// The entry point of a `Subprocess`. It runs each task that its parent sends, under the watchdog,
// and responds with the task's events and its result.

import { asChaosError } from '../errors.ts';
import { Interrupt } from '../interrupt.ts';
import { cacheCompiledModules } from '../real/code-cache-folder.ts';
import { redactData } from '../secrets/secrets.ts';
import { type SubprocessRequest, type SubprocessResponse, type TaskContext, watchdogFd } from './subprocess.ts';
import { startWatchdog } from './watchdog.ts';

type Handler = (task: unknown, context: TaskContext<unknown>) => Promise<unknown>;

cacheCompiledModules();

const context: TaskContext<unknown> = {
  interrupt: new Interrupt(),
  emit: (event) => respond({ kind: 'progress', event }),
};

const respond = (response: SubprocessResponse): void => void process.send?.(response, undefined, {}, () => undefined);

function fail(thrown: unknown): void {
  const { name, code, message, remedy } = asChaosError(thrown, 'internal error');
  respond({ kind: 'error', name, code, ...redactData({ message, remedy }) });
}

// Report an error that is about to end the process.
process.on('uncaughtExceptionMonitor', (error) => {
  if (process.listenerCount('uncaughtException') === 0) {
    fail(error);
  }
});

// The IPC channel closes when the parent no longer needs this process, or has died.
process.on('disconnect', () => process.exit());

process.on('message', async (request: SubprocessRequest) => {
  if (request.kind !== 'call') {
    return request.kind === 'stop' ? context.interrupt.request() : context.interrupt.force();
  }

  // The IPC channel must not keep the process alive. Otherwise a task that awaits a promise that
  // can never settle would hang forever.
  process.channel?.unref();
  try {
    startWatchdog(watchdogFd);
    const { default: handle } = (await import(request.module)) as { readonly default: Handler };
    respond({ kind: 'result', value: await handle(request.task, context) });
  } catch (thrown) {
    fail(thrown);
  }
  process.channel?.ref();
});
