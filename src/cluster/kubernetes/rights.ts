import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { ChaosError } from '../../base/errors.ts';
import { packageFolder } from '../../base/real/package-folder.ts';
import type { Kubectl } from './kubectl.ts';

/** The Roles in `examples/kubernetes/role.yaml`. */
export type RoleName = `raft-chaos-${'faults' | 'delete-pod' | 'nodes' | 'jobs'}`;

interface Role {
  readonly metadata: { readonly name: string };
  readonly rules?: readonly Readonly<Record<'apiGroups' | 'resources' | 'verbs', readonly string[]>>[];
}

const roleFile = join(packageFolder, 'examples', 'kubernetes', 'role.yaml');

/**
 * Rejects with `no-rights`, and lists all that are missing, unless the user has the rights of these
 * Roles. Rights to the named `pods` are enough.
 */
export async function requireRights(
  kubectl: Kubectl,
  names: readonly RoleName[],
  pods: readonly string[] = [''],
): Promise<void> {
  const { namespace } = kubectl;
  const roles = parseAllDocuments(readFileSync(roleFile, 'utf8')).map((document) => document.toJS() as Role);
  const rules = roles.flatMap((role) => (names.includes(role.metadata.name as RoleName) && role.rules) || []);
  const rights = rules
    .flatMap(({ apiGroups: [group], resources, verbs }) =>
      resources.flatMap((path) => verbs.map((verb) => ({ group, path, verb }))),
    )
    .flatMap((right) => (['list', 'watch'].includes(right.verb) ? [''] : pods).map((name) => ({ ...right, name })));
  const items = rights.map(({ path, ...right }) => {
    const [resource, subresource] = path.split('/');
    const spec = { resourceAttributes: { ...right, namespace, resource, subresource } };
    return { apiVersion: 'authorization.k8s.io/v1', kind: 'SelfSubjectAccessReview', spec };
  });
  const args = ['create', '--filename=-', '--validate=false', '--output=jsonpath={.status.allowed},'];
  const responses = (
    await kubectl.run(args, { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) })
  ).split(',');
  const missing = rights.filter((_, index) => responses[index] !== 'true').map(({ verb, path }) => `${verb} ${path}`);
  if (missing.length === 0) {
    return;
  }
  throw new ChaosError('no-rights', `in the namespace ${namespace}, you may not ${[...new Set(missing)].join(', ')}`, {
    remedy: `Apply ${roleFile} there, and bind ${names.join(', ')} to your account.`,
  });
}
