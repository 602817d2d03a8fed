import { present } from '../../../src/base/assert.ts';
import { unknownNameError } from '../../../src/base/errors.ts';
import type { RaftScope } from '../../../src/model/raft/scope.ts';
import { protocolBugs } from '../../../src/node/program/protocol-bugs.ts';
import { recover, step } from '../../../src/raft/protocol/step.ts';
import { logMutants } from './log.ts';
import { membershipMutants, replacing } from './membership.ts';
import { broadcasting, crashing, elections, type Mutant } from './planting.ts';
import { requestMutants } from './requests.ts';
import { snapshotMutants } from './snapshots.ts';

/** For the bugs that are planted in runs too. */
const bugScopes: Readonly<Record<string, RaftScope>> = {
  'early-ack': crashing,
  'lost-ack': broadcasting,
  'stale-read': { ...broadcasting, reads: 1, maxTerm: 1 },
  'forgotten-vote': { ...elections, maxTerm: 1 },
  'hasty-membership': replacing,
  'forgotten-sessions': { ...elections, retries: 1 },
  'forgetful-snapshot': { ...broadcasting, nodes: 1, members: 1, snapshots: 1, crashes: 1 },
};

export const mutants: readonly Mutant[] = [
  ...logMutants,
  ...requestMutants,
  ...snapshotMutants,
  ...membershipMutants,
  ...protocolBugs.map(({ name, summary, plant }) => ({
    name,
    summary,
    protocol: { step: plant(step), recover },
    scope: present(bugScopes[name], () => `there is a scope for the planted bug ${name}`),
  })),
];

export function mutantNamed(name: string): Mutant {
  const found = mutants.find((known) => known.name === name);
  if (found !== undefined) {
    return found;
  }
  const known = mutants.map((mutant) => mutant.name);
  throw unknownNameError('unknown-mutant', 'mutant', name, known);
}
