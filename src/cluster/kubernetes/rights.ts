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

/** In an access review, the empty name stands for all objects of a resource. */
const allObjects = '';

interface Right {
  readonly group: string | undefined;
  /** A resource, or a resource and a subresource, such as `pods/exec`. */
  readonly path: string;
  readonly verb: string;
  /** The name of the object. */
  readonly name: string;
}

/**
 * Checks that the user has the RBAC permissions of these Roles. Otherwise rejects with `no-rights`,
 * and lists the missing permissions. If `pods` is given, permissions for only those pods are
 * enough.
 */
export async function requireRights(
  kubectl: Kubectl,
  names: readonly RoleName[],
  pods: readonly string[] = [allObjects],
): Promise<void> {
  const { namespace } = kubectl;
  const rights = readRights(names, pods);

  // One call reviews all rights, and prints `true,` or `false,` for each.
  const items = rights.map(({ path, ...right }) => {
    const [resource, subresource] = path.split('/');
    const spec = { resourceAttributes: { ...right, namespace, resource, subresource } };
    return { apiVersion: 'authorization.k8s.io/v1', kind: 'SelfSubjectAccessReview', spec };
  });
  const args = ['create', '--filename=-', '--validate=false', '--output=jsonpath={.status.allowed},'];
  const output = await kubectl.run(args, { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
  const responses = output.split(',');

  const missing = rights.filter((_, index) => responses[index] !== 'true').map(({ verb, path }) => `${verb} ${path}`);
  if (missing.length === 0) {
    return;
  }
  throw new ChaosError('no-rights', `in the namespace ${namespace}, you may not ${[...new Set(missing)].join(', ')}`, {
    remedy: `Apply ${roleFile} there, and bind ${names.join(', ')} to your account.`,
  });
}

/** Expands the rules of these Roles into one right for each resource, verb and object. */
function readRights(names: readonly string[], pods: readonly string[]): Right[] {
  const roles = parseAllDocuments(readFileSync(roleFile, 'utf8')).map((document) => document.toJS() as Role);
  const rules = roles.filter((role) => names.includes(role.metadata.name)).flatMap((role) => role.rules ?? []);

  const rights: Right[] = [];
  for (const { apiGroups, resources, verbs } of rules) {
    for (const path of resources) {
      for (const verb of verbs) {
        const objects = verb === 'list' || verb === 'watch' ? [allObjects] : pods;
        rights.push(...objects.map((name) => ({ group: apiGroups[0], path, verb, name })));
      }
    }
  }
  return rights;
}
