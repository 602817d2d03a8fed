import type { DelayDistribution } from '../../base/ports/conditions.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import type { ClusterOptions } from '../cluster.ts';

export interface SimOptions extends ClusterOptions {
  /** The system that the nodes run. It must define `simulate`. */
  readonly system: SystemDefinition;
  /** The values of the system's own options. */
  readonly systemOptions?: Readonly<Record<string, string>>;
  /**
   * Which kind of server simulates each dependency, such as `installed` or `container` for
   * PostgreSQL.
   */
  readonly servers?: Readonly<Record<string, string>> | undefined;
  /** The baseline latencies for messages between nodes, disk syncs and disk reads. */
  readonly linkLatency: DelayDistribution;
  readonly syncLatency: DelayDistribution;
  readonly readLatency: DelayDistribution;
  /** Whether the nodes write traces. */
  readonly traced: boolean;
  /** Whether the harness checks the protocol rules after every step that a node takes. */
  readonly watched: boolean;
  /**
   * The limit on the simulated time that the harness's work on the cluster may take, in
   * milliseconds. Work that exceeds it is rejected with the error code `virtual-timeout`.
   */
  readonly timeoutMs: number;
  /**
   * The clients' shortest operation timeout. The fault `late-writes` keeps its delays well below
   * it. By default there is no timeout.
   */
  readonly opTimeoutMs?: number;
  /** Whether the nodes must answer every request that does not block by design. */
  readonly mustRespond?: boolean;
  /**
   * Whether a request may legitimately block forever, for example on a lock that is never released.
   */
  readonly mayBlock?: boolean;
}
