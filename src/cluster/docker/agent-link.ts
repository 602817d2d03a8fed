import { createInterface } from 'node:readline';
import { Duplex, PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import { ChaosError } from '../../base/errors.ts';
import { loadScaledTimeout } from '../../base/real/load-scaling.ts';
import type { AgentCalls, AgentOperation, AgentReply } from './agent/protocol.ts';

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

const relayCommand = ['node', '/app/dist/cluster/docker/agent/relay.js'];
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

  const pendingRequests = new Map<number, { settle: (reply: AgentReply) => void; fail: (error: ChaosError) => void }>();
  let lastId = 0;
  let lostError: ChaosError | null = null;
  let stderrTail = '';
  stderr.setEncoding('utf8').on('data', (text: string) => {
    stderrTail = (stderrTail + text).slice(-1000);
  });
  createInterface({ input: replies }).on('line', (line) => {
    const reply = JSON.parse(line) as AgentReply;
    pendingRequests.get(reply.id)?.settle(reply);
  });
  const markLost = (reason: string) => {
    lostError ??= new ChaosError(
      'agent-lost',
      `disconnected from the agent of ${node}: ${stderrTail.trim() || reason}`,
    );
    for (const { fail } of pendingRequests.values()) fail(lostError);
  };
  stream.on('error', (error: Error) => markLost(error.message));
  stream.on('end', () => markLost('stdout closed'));
  stream.on('close', () => markLost('connection closed'));

  return {
    request: (op, params) =>
      new Promise((resolve, reject) => {
        if (lostError !== null) return reject(lostError);
        const id = ++lastId;
        const cancelTimeout = loadScaledTimeout(replyTimeoutMs, () => {
          fail(new ChaosError('agent-timeout', `request ${op} to the agent of ${node} timed out`));
        });
        const cleanUp = () => {
          cancelTimeout();
          pendingRequests.delete(id);
        };
        const fail = (error: ChaosError) => {
          cleanUp();
          reject(error);
        };
        const settle = (reply: AgentReply) => {
          cleanUp();
          // The cast is safe because the controller and the agent share the `AgentCalls` type.
          if (reply.ok) resolve(reply.result as AgentCalls[typeof op]['result']);
          else reject(toError(reply, node));
        };
        pendingRequests.set(id, { settle, fail });
        stream.write(`${JSON.stringify({ id, op, ...params })}\n`);
      }),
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

function toError(reply: AgentReply & { ok: false }, node: string): ChaosError {
  const options = reply.remedy === null ? {} : { remedy: reply.remedy };
  return new ChaosError(reply.code, `the agent of ${node}: ${reply.message}`, options);
}
