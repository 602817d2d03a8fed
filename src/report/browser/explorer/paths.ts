import type { StepSummary } from '../../../model/explorer/api.ts';

/**
 * A path through a model's states, as the model explorer's page keeps it in its URL. Each state is
 * identified by its fingerprint, a hash.
 */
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
