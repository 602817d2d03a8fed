import { refuseOnWindows } from '../../base/real/platform.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { traitsOf } from '../../nemesis/spec.ts';
import { suggestBackend } from '../../system/backends.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf } from '../../system/dependencies.ts';
import { hasSimulatedClients } from '../../system/simulated-clients.ts';
import type { SystemSpec } from './run-spec.ts';

/**
 * Chooses a kind of server, such as an installed PostgreSQL, for each dependency that a simulation
 * can run in several ways. In a replay, `recorded` has the original run's choices. Throws a
 * UsageError if a dependency cannot provide the recorded kind of server or does not support the
 * faults aimed at it, or if this platform cannot simulate the system.
 */
export function chooseServers(
  system: SystemDefinition,
  nemeses: readonly NemesisSpec[],
  recorded: SystemSpec['servers'] = {},
): Pick<SystemSpec, 'servers'> {
  // Every simulated system but the built-in node has simulated clients. Such systems need POSIX
  // paths, so they cannot run on Windows. Check that first, or `chooseServer` might ask the user to
  // install a server in vain.
  if (hasSimulatedClients(system)) {
    refuseOnWindows(`simulating ${system.name}`, suggestBackend('docker', system));
  }

  const servers = [...dependenciesOf(system)].flatMap(([name, { chooseServer }]) => {
    const faults = nemeses.map(traitsOf).filter(({ nodes }) => nodes?.includes(name));
    return chooseServer === undefined
      ? []
      : [[name, chooseServer({ name, faults, recorded: recorded[name] })] as const];
  });
  return servers.length === 0 ? {} : { servers: Object.fromEntries(servers) };
}

/** Names each server of a run, such as `db: installed`. */
export function describeServers({ servers = {} }: Pick<SystemSpec, 'servers'>): readonly string[] {
  return Object.entries(servers).map(([name, kind]) => `${name}: ${kind}`);
}
