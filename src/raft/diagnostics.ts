import { channel } from 'node:diagnostics_channel';
import type { ResolvedRaftConfig } from './config-validation.ts';
import type { Environment } from './environment.ts';
import type { StateCopy } from './local-application.ts';

/** Each new `Raft` is published on this channel, so that tests can observe unmodified programs. */
export const creationChannelName = 'raft-chaos:raft:create';

const creationChannel = channel(creationChannelName);

/**
 * The message that the `Raft` constructor publishes. A subscriber may replace `settings` and
 * `environment`. It must not call `raft` yet, because the constructor has not finished.
 */
export interface Creation<Node> {
  readonly raft: Node;
  /** See `LocalApplication.copyState`. Undefined if the node has no state machine. */
  readonly copyState: (() => Promise<StateCopy>) | undefined;
  settings: ResolvedRaftConfig;
  environment: Environment;
}

/**
 * Publishes `creation`, and returns it with any changes that subscribers have made. In production
 * there are no subscribers.
 */
export function publishCreation<Node>(creation: Creation<Node>): Creation<Node> {
  creationChannel.publish(creation);
  return creation;
}
