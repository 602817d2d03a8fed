// The *lead-up* of a finding is what the harness did before the anomaly showed: the steps of its
// episode, and what power cuts discarded. A history cannot tell which part is the cause, so every
// output shows all of it.

import { formatStepTime, tellEpisode } from './health/episodes.ts';
import { describeLoss } from './health/power-cuts.ts';
import type { Finding } from './verdict.ts';

/** Returns a line for each power cut, such as `4.210 s  n2 lost 2 writes to /data/wal`. */
export function tellPowerCuts({ powerCuts = [] }: Finding): string[] {
  return powerCuts.map(({ node, timeNs, changes }) => `${formatStepTime(timeNs)}  ${describeLoss(node, changes)}`);
}

/** Returns the lead-up as labeled lines, for outputs that are lists of facts. */
export function leadUpFacts(finding: Finding): [label: string, text: string][] {
  const episode = finding.episode === undefined ? [] : tellEpisode(finding.episode);
  return [
    ...episode.map((line, index): [string, string] => [index === 0 ? 'episode' : `step ${index}`, line]),
    ...tellPowerCuts(finding).map((line): [string, string] => ['power cut', line]),
  ];
}
