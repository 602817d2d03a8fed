import type { StepSummary } from '../../model/explorer/api.ts';

/** A path through the model as encoded in the page URL: a list of state fingerprints. */
export type Fingerprints = readonly string[];

export function fingerprintsIn(steps: readonly StepSummary[]): Fingerprints {
  return steps.map(({ fingerprint }) => fingerprint);
}

export function linkToPath(path: Fingerprints): string {
  return path.length === 0 ? '#' : `#/${path.join('/')}`;
}

export function pathIn(hash: string): Fingerprints {
  return hash
    .replace(/^#/, '')
    .split('/')
    .filter((part) => part !== '');
}
