// Faults need features that a machine or an image may lack. A cluster of containers tries the
// features of its run's faults while it starts, and rejects with one of these error codes.

import type { ChaosError } from '../base/errors.ts';

const errorCodes = {
  'packet-filter': ['no-packet-filter'],
  'packet-queue': ['no-slow-links'],
  'raw-sockets': ['no-raw-sockets'],
  duplication: ['no-duplication'],
  launcher: ['no-launcher', 'cannot-launch', 'needs-launcher'],
  clocks: ['no-clock-faults', 'uncorrected-wait'],
  freezer: ['no-freezer'],
};

export type Feature = keyof typeof errorCodes;
export const features = Object.keys(errorCodes) as readonly Feature[];

export interface MissingFeature {
  readonly feature: Feature;
  readonly reason: string;
}

/** Returns null if a cluster failed to start for another reason than a missing feature. */
export function missingFeatureOf({ code, message }: ChaosError): MissingFeature | null {
  const feature = features.find((candidate) => errorCodes[candidate].includes(code));
  // It does not matter which agent noticed it. After their first line, tools quote their input.
  const reason = message.replace(/^the agent of \S+: /, '').replace(/\n.*/s, '');
  return feature === undefined ? null : { feature, reason };
}
