// The agent that pauses, kills and observes a container in a Kubernetes pod. It shares the
// container's PID namespace, so it dies with the container. Network faults are left to a second
// agent (`main.ts`), which outlives the container and so can always remove its packet filter rules.
//
// The container's PID 1 ignores SIGSTOP and SIGKILL from its own namespace, so a Perl helper
// process stops or kills it with ptrace instead.

import { type HelperProcess, startHelper } from './helper.ts';
import { processHandlers } from './process-handlers.ts';
import { nodeProcesses } from './processes.ts';
import type { NodeSignal } from './protocol.ts';
import { serveRequests } from './serve.ts';

let tracer: HelperProcess | null = null;

async function send(pid: number, signal: NodeSignal): Promise<void> {
  if (signal === 'SIGCONT') {
    return releaseTracees();
  }
  // Like the kubelet, send SIGTERM and SIGKILL only to the main process. The kernel then kills the
  // others.
  if (signal !== 'SIGSTOP' && pid !== 1) {
    return;
  }
  if (signal === 'SIGTERM') {
    return void process.kill(pid, signal);
  }

  tracer ??= await startHelper('trace-signals.pl', [], {
    code: 'no-ptrace',
    message: "cannot trace the node's process",
    remedy:
      'The agent needs SYS_PTRACE, and no debugger may be attached. Otherwise run without the nemeses pause and kill.',
    onExit: () => {
      tracer = null;
    },
  });
  await tracer.request(`${signal} ${pid}`);
  if (signal === 'SIGKILL') {
    await releaseTracees();
  }
}

/**
 * Ends the helper. The kernel then resumes its tracees, or kills the tracees for which SIGKILL was
 * requested.
 */
async function releaseTracees(): Promise<void> {
  await tracer?.request('exit').catch(() => undefined);
}

// The agent waits for the helper to exit first. An orphaned helper could remain a zombie, because
// the node's PID 1 may not reap it.
serveRequests(
  // In /proc, a process that ptrace has stopped has the state `t`, not the usual `T`.
  processHandlers(nodeProcesses('/proc', send, 't')),
  () => void releaseTracees().then(() => process.exit(0)),
);
