import type { Clock } from '../base/ports/clock.ts';
import type { RequestClient } from '../base/ports/network.ts';
import type { SystemDefinition } from './definition.ts';
import type { HookedMachine } from './machine-hooks.ts';

/** A user's definition, after `simulatedSystem` has prepared it for simulation. */
export interface SimulatedSystem extends SystemDefinition {
  /** Sets up the simulated machine that all clients share. */
  readonly simulateClients: (
    machine: HookedMachine,
    clock: Clock,
    staysConnected: () => boolean,
  ) => Promise<SimulatedClients>;
}

/** The clients of a simulated system. Their code runs in virtual time. */
export interface SimulatedClients {
  /** These fields replace those of the definition. Their functions run on the clients' machine. */
  readonly system: Partial<SystemDefinition>;
  /**
   * Sends the clients' HTTP requests to the nodes. Null if the nodes use `SimulatedMachine.server`
   * instead of serving HTTP.
   */
  readonly http: RequestClient | null;
  /**
   * The clock of the code that is running: that of the clients' machine in a function of `system`,
   * and otherwise the harness's. Only in events of the former is `Date.now` virtual.
   */
  callerClock(): Clock;
}

/** False for the built-in node, whose clients are part of the harness. */
export function hasSimulatedClients(system: SystemDefinition): system is SimulatedSystem {
  return 'simulateClients' in system;
}
