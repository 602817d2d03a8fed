import { createInterface } from 'node:readline';
import type { Duplex, Readable } from 'node:stream';
import { ChaosError } from '../../base/errors.ts';
import { withLoadScaledTimeout } from '../../base/real/load-scaling.ts';
import { tryParseJson } from '../../base/value-checks.ts';
import { parseDiskReport } from '../agent/disk.ts';
import type { AgentCalls, AgentOperation, AgentReply } from '../agent/protocol.ts';
import { AgentError } from '../agent-error.ts';
import { emptyEchoStats } from '../echoes.ts';

/**
 * The controller's connection to the standard streams of a node's agent. When `close` is called or
 * the controller dies, the agent's stdin closes, which stops the agent.
 */
export interface AgentLink {
  /**
   * Sends a request. Requests are delivered in call order. Rejects with the agent's own error, with
   * `agent-lost` if the connection to the agent or the engine is lost, or with `agent-timeout`.
   */
  request<Op extends AgentOperation>(op: Op, params: AgentCalls[Op]['params']): Promise<AgentCalls[Op]['result']>;
  /**
   * Starts a relay in the agent's container to forward connections to the node. Resolves to the
   * relay's standard streams. Closing them stops the relay.
   */
  relay(): Promise<Duplex>;
  /**
   * Closes the connection to the agent. If a replacement agent is being started, waits for that
   * startup to finish before resolving.
   */
  close(): Promise<void>;
}

export const relayCommand = ['node', '/app/dist/cluster/agent/relay.js'];
const replyTimeoutMs = 10_000;
const maxStderrChars = 1000;

/** The replies for a node that has no agent, because its container or pod is gone. */
export const fallbackResults: { readonly [Op in AgentOperation]?: AgentCalls[Op]['result'] } = {
  links: null,
  checkLinks: null,
  traffic: {},
  echo: emptyEchoStats,
  dropped: { inbound: {}, outbound: {} },
  probe: null,
  probeSenders: [],
  outbound: [],
  listening: [],
  time: null,
  // The remaining replies are for disk requests. Disk faults work by intercepting a container's
  // system calls, and these empty replies are used only for containers without such interception.
  disk: null,
  stopDisk: null,
  flipBit: null,
  power: [],
  takeDiscarded: [],
  lostWrites: [],
  diskReport: parseDiskReport(''),
  uncorrectedWait: null,
};

interface AgentStreams {
  /** Takes the requests. The connection is lost when this stream ends. */
  readonly stream: NodeJS.WritableStream;
  readonly replies: Readable;
  readonly stderr: Readable;
}

/** Speaks the agent's protocol over its standard streams. */
export function connectAgent(node: string, { stream, replies, stderr }: AgentStreams): Omit<AgentLink, 'relay'> {
  const pendingRequests = new Map<number, { resolve(reply: AgentReply): void; reject(error: Error): void }>();
  let lastId = 0;

  let stderrTail = '';
  stderr.setEncoding('utf8').on('data', (text: string) => {
    stderrTail = (stderrTail + text).slice(-maxStderrChars);
  });

  createInterface({ input: replies }).on('line', (line) => {
    // The last line is incomplete if the agent is killed while it replies.
    const reply = tryParseJson(line) as AgentReply | null;
    if (reply) {
      pendingRequests.get(reply.id)?.resolve(reply);
    }
  });

  // Once the connection is lost, pending and later requests all fail with the same error.
  let lostError: ChaosError | null = null;
  const markLost = (reason: string) => {
    lostError ??= new ChaosError(
      'agent-lost',
      `disconnected from the agent of ${node}: ${stderrTail.trim() || reason}`,
    );
    for (const { reject } of pendingRequests.values()) {
      reject(lostError);
    }
  };
  stream.on('error', (error: Error) => markLost(error.message));
  stream.on('end', () => markLost('stdout closed'));
  stream.on('close', () => markLost('connection closed'));

  return {
    request: async (op, params) => {
      if (lostError !== null) {
        throw lostError;
      }

      const id = ++lastId;
      const pending = new Promise<AgentReply>((resolve, reject) => pendingRequests.set(id, { resolve, reject }));
      stream.write(`${JSON.stringify({ id, op, ...params })}\n`);
      const timeoutError = () => new ChaosError('agent-timeout', `request ${op} to the agent of ${node} timed out`);
      const reply = await withLoadScaledTimeout(replyTimeoutMs, pending, timeoutError).finally(() =>
        pendingRequests.delete(id),
      );

      if (!reply.ok) {
        throw new AgentError(node, reply);
      }
      // The cast is safe because the controller and the agent share the `AgentCalls` type.
      return reply.result as AgentCalls[typeof op]['result'];
    },
    close: async () => {
      lostError ??= new ChaosError('agent-lost', `the connection to the agent of ${node} is closed`);
      stream.end();
    },
  };
}
