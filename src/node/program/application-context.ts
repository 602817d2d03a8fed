import type { Clock } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import type { Network } from '../../base/ports/network.ts';
import type { Random } from '../../base/random.ts';
import type { NodeObserver } from './node-observer.ts';
import type { NodeState, ReplicatedState } from './node-state.ts';
import type { NodeSettings } from './settings.ts';

/**
 * What the built-in node passes to its *application*: the code that connects the node's state to
 * the Raft library. applications.ts has one application for each way of using the library.
 */
export interface ApplicationContext {
  readonly settings: NodeSettings;
  readonly ports: {
    readonly clock: Clock;
    readonly disk: Disk;
    readonly network: Network;
    readonly random?: Random;
    readonly log: (line: string) => void;
    readonly observer: NodeObserver | null;
  };
  readonly state: NodeState;
  /** Changes `state`. If a snapshot bug is planted, this is the faulty version. */
  readonly machine: ReplicatedState;
  /** Exits the process after the node has failed. */
  readonly onFatalError: (error: Error) => void;
}
