import { createInterface } from 'node:readline';
import { Duplex, PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import { ChaosError } from '../../base/errors.ts';
import { withLoadScaledTimeout } from '../../base/real/load-scaling.ts';
import type { AgentCalls, AgentOperation, AgentReply } from '../agent/protocol.ts';

/**
 * The controller's connection to the standard streams of a node's agent. When `close` is called or the controller dies, the Docker engine closes the
 * agent's stdin, which stops both the agent and its node.
 */
export interface AgentLink {
  /**
   * Sends a request. Requests are delivered in call order. Rejects with the agent's own error, with `agent-lost` if the connection to the agent or
   * the engine is lost, or with `agent-timeout`.
   */
  request<Op extends AgentOperation>(op: Op, params: AgentCalls[Op]['params']): Promise<AgentCalls[Op]['result']>;
  /**
   * Starts a relay in the agent's container to forward connections to the node. Resolves to the relay's standard streams. Closing them stops the
   * relay.
   */
  relay(): Promise<Duplex>;
  /** Closes the connection to the agent. If a replacement agent is being started, waits for that startup to finish before resolving. */
  close(): Promise<void>;
}

const relayCommand = ['node', '/app/dist/cluster/agent/relay.js'];
const replyTimeoutMs = 10_000;

/**
 * Attaches to the agent in a container. Must be called before the container starts, because the engine forwards only output produced after attaching.
 */
export async function attachAgent(docker: Docker, containerId: string, node: string): Promise<AgentLink> {
  const container = docker.getContainer(containerId);
  const stream = await container.attach({ stream: true, hijack: true, stdin: true, stdout: true, stderr: true });
  const replies = new PassThrough();
  const stderr = new PassThrough();
  docker.modem.demuxStream(stream, replies, stderr);

  const pendingRequests = new Map<number, { resolve(reply: AgentReply): void; reject(error: Error): void }>();
  let lastId = 0;
  let lostError: ChaosError | null = null;
  let stderrTail = '';
  stderr.setEncoding('utf8').on('data', (text: string) => {
    stderrTail = (stderrTail + text).slice(-1000);
  });
  createInterface({ input: replies }).on('line', (line) => {
    const reply = JSON.parse(line) as AgentReply;
    pendingRequests.get(reply.id)?.resolve(reply);
  });
  const markLost = (reason: string) => {
    lostError ??= new ChaosError(
      'agent-lost',
      `disconnected from the agent of ${node}: ${stderrTail.trim() || reason}`,
    );
    for (const { reject } of pendingRequests.values()) reject(lostError);
  };
  stream.on('error', (error: Error) => markLost(error.message));
  stream.on('end', () => markLost('stdout closed'));
  stream.on('close', () => markLost('connection closed'));

  return {
    request: async (op, params) => {
      if (lostError !== null) throw lostError;
      const id = ++lastId;
      const pending = new Promise<AgentReply>((resolve, reject) => pendingRequests.set(id, { resolve, reject }));
      stream.write(`${JSON.stringify({ id, op, ...params })}\n`);
      const timeoutError = () => new ChaosError('agent-timeout', `request ${op} to the agent of ${node} timed out`);
      const reply = await withLoadScaledTimeout(replyTimeoutMs, pending, timeoutError).finally(() =>
        pendingRequests.delete(id),
      );
      if (!reply.ok) throw new ChaosError(reply.code, `the agent of ${node}: ${reply.message}`, reply);
      // The cast is safe because the controller and the agent share the `AgentCalls` type.
      return reply.result as AgentCalls[typeof op]['result'];
    },
    relay: async () => {
      const exec = await container.exec({
        Cmd: relayCommand,
        AttachStdin: true,
        AttachStdout: true,
        AttachStderr: true,
      });
      const transport = await exec.start({ hijack: true, stdin: true });
      const output = new PassThrough();
      docker.modem.demuxStream(transport, output, new PassThrough().resume());
      transport.on('close', () => output.destroy());
      const duplex = Duplex.from({ writable: transport, readable: output });
      return duplex.on('close', () => transport.destroy());
    },
    close: async () => {
      lostError ??= new ChaosError('agent-lost', `the connection to the agent of ${node} is closed`);
      stream.end();
    },
  };
}
