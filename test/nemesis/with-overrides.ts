import { type Cluster, servingNodes } from '../../src/cluster/cluster.ts';
import { Groups } from '../../src/cluster/groups.ts';

/** Overrides members of a cluster, for example with faults that have no effect. */
export function withOverrides(cluster: Cluster, overrides: Partial<Cluster>): Cluster {
  const overridden: Cluster = new Proxy(cluster, {
    get: (target, name) => {
      if (Object.hasOwn(overrides, name)) {
        return Reflect.get(overrides, name);
      }
      if (name === 'view' || name === 'groups') {
        return name === 'view' ? groups.focused : groups;
      }
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  const groups = new Groups(overridden, servingNodes(overridden));
  return overridden;
}
