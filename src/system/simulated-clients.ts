import type { Clock } from '../base/ports/clock.ts';
import type { ApiRequest, RequestClient } from '../base/ports/network.ts';
import type { SystemDefinition } from './definition.ts';
import type { HookedMachine } from './machine-hooks.ts';

/** A user's definition, after `simulatedSystem` has prepared it for simulation. */
export interface SimulatedSystem extends SystemDefinition {
  /**
   * Sets up the simulated machine that all clients share. `staysConnected` decides whether a
   * request that has timed out leaves its connection open.
   */
  readonly simulateClients: (
    machine: HookedMachine,
    clock: Clock,
    staysConnected: (request: ApiRequest) => boolean,
  ) => Promise<SimulatedClients>;
}

/** The clients of a simulated system. Their code runs in virtual time. */
export interface SimulatedClients {
  /**
   * These fields replace those of the definition. Their functions, except `simulate`, run on the
   * clients' machine.
   */
  readonly system: Partial<SystemDefinition>;
  /**
   * Sends the clients' HTTP requests to the nodes. Null if the nodes do not serve HTTP, but receive
   * requests directly from the simulator, through `SimulatedMachine.server`.
   */
  readonly http: RequestClient | null;
  /** Creates an HTTP client on another machine. */
  httpFrom(machine: HookedMachine): RequestClient;
  /**
   * Returns the clock of the clients' machine if called from a function of `system`, and otherwise
   * the harness's clock. The choice matters because `Date.now` returns virtual time only in
   * callbacks of the clients' clock.
   */
  callerClock(): Clock;
}

/**
 * Whether the clients run on a simulated machine. The built-in node's clients do not, because they
 * are part of the harness.
 */
export function hasSimulatedClients(system: SystemDefinition): system is SimulatedSystem {
  return 'simulateClients' in system;
}
