import type { Cluster } from '../../src/cluster/cluster.ts';

/** Overrides members of a cluster, for example with faults that have no effect. */
export function withOverrides(cluster: Cluster, overrides: Partial<Cluster>): Cluster {
  return new Proxy(cluster, {
    get: (target, name) => {
      if (Object.hasOwn(overrides, name)) {
        return Reflect.get(overrides, name);
      }
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
