import { createInterface } from 'node:readline';
import { asChaosError } from '../../base/errors.ts';
import type { AgentHandlers, AgentReply, AgentRequest } from './protocol.ts';

/**
 * Runs in an agent, and serves the controller's requests, which arrive on stdin as lines of JSON.
 * Calls `exit` on SIGTERM, and when the controller is gone: stdin has closed, or has been silent
 * for RAFT_CHAOS_IDLE_TIMEOUT_MS if that is set. An empty line is a heartbeat.
 *
 * After a `detach` request, a closed stdin no longer causes an exit, so that the pod can outlive
 * the controller.
 */
export function serveRequests(agentHandlers: Partial<AgentHandlers>, exit: () => void): void {
  let isDetached = false;
  const detach = async (): Promise<void> => {
    isDetached = true;
  };
  const handlers = { ...agentHandlers, detach } as AgentHandlers;

  const exitUnlessDetached = (): void => {
    if (!isDetached) {
      exit();
    }
  };
  const idleTimeoutMs = Number(process.env['RAFT_CHAOS_IDLE_TIMEOUT_MS']);
  const idleTimer = idleTimeoutMs > 0 ? setTimeout(exit, idleTimeoutMs) : null;
  // PID 1 ignores signals unless it installs a handler.
  process.on('SIGTERM', exit).on('SIGINT', exit);
  process.stdin.on('error', exitUnlessDetached);
  // A failed write means that the controller is gone.
  process.stdout.on('error', exit);

  createInterface({ input: process.stdin })
    .on('line', (line) => {
      idleTimer?.refresh();
      if (line !== '') {
        void serve(handlers, JSON.parse(line) as AgentRequest);
      }
    })
    .on('close', exitUnlessDetached);
}

async function serve(handlers: AgentHandlers, request: AgentRequest): Promise<void> {
  try {
    // The compiler cannot tell that a request has the parameters of its own operation.
    const result = await handlers[request.op](request as never);
    reply({ id: request.id, ok: true, result: result ?? null });
  } catch (thrown) {
    const { code, message, remedy } = asChaosError(thrown, request.op);
    reply({ id: request.id, ok: false, code, message, remedy });
  }
}

function reply(reply: AgentReply): void {
  process.stdout.write(`${JSON.stringify(reply)}\n`);
}
