// The features that some faults need, and that a machine or an image may lack. While a cluster of
// containers starts, it tests the features that the run needs. Each feature is listed with the
// error codes which mean that it is missing.

import type { ChaosError } from '../base/errors.ts';
import { AgentError } from './agent-error.ts';

const errorCodes = {
  'packet-filter': ['no-packet-filter'],
  // Delaying packets and resetting connections.
  'packet-queue': ['no-slow-links'],
  'raw-sockets': ['no-raw-sockets'],
  // Duplicating packets.
  duplication: ['no-duplication'],
  // The entrypoint wrapper through which a node's system calls are intercepted.
  launcher: ['no-launcher', 'cannot-launch', 'needs-launcher'],
  clocks: ['no-clock-faults', 'uncorrected-wait'],
  // The cgroup freezer, which `docker pause` uses.
  freezer: ['no-freezer'],
};

export type Feature = keyof typeof errorCodes;
export const features = Object.keys(errorCodes) as readonly Feature[];

export interface MissingFeature {
  readonly feature: Feature;
  readonly reason: string;
}

/**
 * Returns the missing feature that kept a cluster from starting, or null if the error has another
 * cause.
 */
export function missingFeatureOf(error: ChaosError): MissingFeature | null {
  const feature = features.find((candidate) => errorCodes[candidate].includes(error.code));
  // A stored run may have wrapped the error, to name its folder.
  const ofAgent = [error, error.cause].find((each) => each instanceof AgentError);
  // Drop the agent's name, which does not matter. Keep only the first line, because tools such as
  // nft go on to quote their input.
  const [reason = ''] = (ofAgent?.reason ?? error.message).split('\n');
  return feature === undefined ? null : { feature, reason };
}
