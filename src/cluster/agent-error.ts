import { ChaosError } from '../base/errors.ts';

/** An error with which a node's agent answered a request. */
export class AgentError extends ChaosError {
  /** The agent's own message, without the name of its node. */
  readonly reason: string;

  constructor(node: string, reply: { code: string; message: string; remedy?: string | undefined }) {
    super(reply.code, `the agent of ${node}: ${reply.message}`, reply);
    this.reason = reply.message;
  }
}
