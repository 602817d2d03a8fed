/** The harness's fixed timeouts and delays are designed for this minimum election timeout. */
const referenceMs = 300;
/** Disks and event loops do not get faster with the election timeout, so there is a limit. */
const minScale = 0.2;

/**
 * The factor, from 0.2 to 1, by which timeouts and retry delays shrink in a cluster with this
 * minimum election timeout. Otherwise a quick cluster would spend most of its time in those waits.
 */
export function timeScaleOf(minElectionTimeoutMs = referenceMs): number {
  return Math.min(1, Math.max(minScale, minElectionTimeoutMs / referenceMs));
}
