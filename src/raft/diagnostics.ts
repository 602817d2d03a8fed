import { channel } from 'node:diagnostics_channel';
import type { AnyStateMachine } from './config.ts';
import type { ResolvedRaftConfig } from './config-validation.ts';
import type { Environment } from './environment.ts';

/** Each new `Raft` is published on this channel, so that tests can observe unmodified programs. */
export const creationChannelName = 'raft-chaos:raft:create';

const creationChannel = channel(creationChannelName);

/** A subscriber may replace `settings` and `environment`. It must not call `raft` yet. */
export interface Creation<Node> {
  readonly raft: Node;
  readonly stateMachine: AnyStateMachine | undefined;
  settings: ResolvedRaftConfig;
  environment: Environment;
}

/** Returns `creation` with the changes of the subscribers, of which production has none. */
export function publishCreation<Node>(creation: Creation<Node>): Creation<Node> {
  creationChannel.publish(creation);
  return creation;
}
