import { createInterface } from 'node:readline';
import { Duplex, PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import { ChaosError } from '../../base/errors.ts';
import { patientTimeout } from '../../base/real/patience.ts';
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
  request<Op extends AgentOperation>(op: Op, params: AgentCalls[Op]['params']): Promise<AgentCalls[Op]['answer']>;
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
  const complaints = new PassThrough();
  docker.modem.demuxStream(stream, replies, complaints);

  const waiting = new Map<number, { settle: (reply: AgentReply) => void; fail: (error: ChaosError) => void }>();
  let lastId = 0;
  let lost: ChaosError | null = null;
  let complaint = '';
  complaints.setEncoding('utf8').on('data', (text: string) => {
    complaint = (complaint + text).slice(-1000);
  });
  createInterface({ input: replies }).on('line', (line) => {
    const reply = JSON.parse(line) as AgentReply;
    waiting.get(reply.id)?.settle(reply);
  });
  const lose = (reason: string) => {
    lost ??= new ChaosError('agent-lost', `the agent of ${node} is gone: ${complaint.trim() || reason}`);
    for (const { fail } of waiting.values()) fail(lost);
  };
  stream.on('error', (error: Error) => lose(error.message));
  stream.on('end', () => lose('its output ended'));
  stream.on('close', () => lose('its connection closed'));

  return {
    request: (op, params) =>
      new Promise((resolve, reject) => {
        if (lost !== null) return reject(lost);
        const id = ++lastId;
        const cancelTimeout = patientTimeout(replyTimeoutMs, () => {
          fail(new ChaosError('agent-timeout', `the agent of ${node} did not answer ${op} in time`));
        });
        const done = () => {
          cancelTimeout();
          waiting.delete(id);
        };
        const fail = (error: ChaosError) => {
          done();
          reject(error);
        };
        const settle = (reply: AgentReply) => {
          done();
          // The cast is safe because the controller and the agent share the `AgentCalls` type.
          if (reply.ok) resolve(reply.answer as AgentCalls[typeof op]['answer']);
          else reject(errorOf(reply, node));
        };
        waiting.set(id, { settle, fail });
        stream.write(`${JSON.stringify({ id, op, ...params })}\n`);
      }),
    relay: async () => {
      const exec = await container.exec({
        Cmd: relayCommand,
        AttachStdin: true,
        AttachStdout: true,
        AttachStderr: true,
      });
      const carrier = await exec.start({ hijack: true, stdin: true });
      const output = new PassThrough();
      docker.modem.demuxStream(carrier, output, new PassThrough().resume());
      carrier.on('close', () => output.destroy());
      const both = Duplex.from({ writable: carrier, readable: output });
      return both.on('close', () => carrier.destroy());
    },
    close: async () => {
      lost ??= new ChaosError('agent-lost', `the agent of ${node}: the connection was closed`);
      stream.end();
    },
  };
}

function errorOf(reply: AgentReply & { ok: false }, node: string): ChaosError {
  const options = reply.remedy === null ? {} : { remedy: reply.remedy };
  return new ChaosError(reply.code, `the agent of ${node}: ${reply.message}`, options);
}
