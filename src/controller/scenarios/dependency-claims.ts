// Turns the `survives` of dependencies into nemeses that hit only them.

import { UsageError } from '../../base/errors.ts';
import { canHitDependencies } from '../../nemesis/aim.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { formatNemesis, getNemesisKind, nemesisSpec, parseNemesis } from '../../nemesis/spec.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf } from '../../system/dependencies.ts';

/** A dependency as the user has declared it, with all its instances. */
interface Claimant {
  readonly name: string;
  readonly machines: readonly string[];
  readonly isCoordinator: boolean;
  readonly claims: readonly string[];
}

export function claimantsOf(system: SystemDefinition): Claimant[] {
  const byName = Map.groupBy(dependenciesOf(system), ([machine, { instanceOf = machine }]) => instanceOf);
  return [...byName].map(([name, instances]) => {
    const [, { status, survives = [] }] = instances[0]!;
    return {
      name,
      machines: instances.map(([machine]) => machine),
      isCoordinator: status !== undefined,
      claims: survives,
    };
  });
}

/**
 * Returns the nemesis that injects a claim's faults into its dependency. Returns undefined for a
 * bare name that needs none: the system's nemesis of that name hits such a dependency too, unless
 * that is a coordinator. Throws a UsageError if the claim has options that cannot be honoured.
 */
export function nemesisOfClaim(claim: string, { name, machines, isCoordinator }: Claimant): NemesisSpec | undefined {
  const spec = parseNemesis(claim);
  const { options } = spec;
  const kind = getNemesisKind(spec.name);
  const needsClaim = canHitDependencies(kind, options) && kind.scope !== 'links';
  if (Object.keys(options).length === 0) {
    return isCoordinator && needsClaim ? nemesisSpec(spec.name, { group: name }) : undefined;
  }

  const refusal = (problem: string, remedy: string) => new UsageError('bad-nemesis', `${claim} ${problem}`, { remedy });
  if (!needsClaim) {
    throw refusal('cannot be limited to a dependency', "Omit its options, or list it in the system's `survives`.");
  }
  const misplaced = ['nodes', 'group', 'case'].find((option) => option in options);
  if (misplaced !== undefined) {
    throw refusal(`cannot have ${misplaced}= here`, `Omit it. The claim is about the machines of ${name}.`);
  }
  if (isCoordinator) {
    return nemesisSpec(spec.name, { ...options, group: name });
  }
  const { target, ...others } = options;
  if (target === 'leader' || target === 'follower') {
    throw refusal(`needs to know the ${target}`, `Give ${name} a \`status\`, or use target=one.`);
  }
  return nemesisSpec(spec.name, { ...(target === 'all' ? others : options), nodes: machines.join('+') });
}

/**
 * The nemeses that the claims of dependencies add to `specs`. A coordinator needs none for a claim
 * that is among `specs`, because it takes its turn in that.
 */
export function dependencyNemeses(system: SystemDefinition, specs: readonly NemesisSpec[]): NemesisSpec[] {
  const shared = specs.map(formatNemesis);
  return claimantsOf(system).flatMap((claimant) =>
    claimant.claims
      .filter((claim) => !claimant.isCoordinator || !shared.includes(claim))
      .flatMap((claim) => nemesisIfValid(claim, claimant) ?? []),
  );
}

/** A run is planned before `checkSystem`, which refuses a bad claim with its field and module. */
function nemesisIfValid(claim: string, claimant: Claimant): NemesisSpec | undefined {
  try {
    return nemesisOfClaim(claim, claimant);
  } catch (error) {
    if (error instanceof UsageError) {
      return undefined;
    }
    throw error;
  }
}
