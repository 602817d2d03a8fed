// What the rules for services need to know of a run. The controller is a higher layer, so these
// types name the parts of its own that it passes down.

import type { Interrupt } from '../../base/interrupt.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { FaultDeclaration } from '../../history/fault-events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { CallOutcome } from '../../history/operation-traits.ts';

/** The part of a `RunSpec` that services use. Its fields are documented there. */
export interface ServiceSpec {
  readonly backend: 'docker' | 'sim';
  readonly nodes: readonly string[];
  readonly opTimeoutMs: readonly [short: number, long: number];
  readonly recoveryTimeoutMs: number;
  readonly system: {
    readonly failoverMs: number | null;
    readonly convergenceMs?: number;
    readonly fallbackMs: number;
    readonly dependencies: readonly string[];
    readonly optionalDependencies: readonly string[];
    readonly expectedErrors: readonly Pick<RegExp, 'source' | 'flags'>[];
  };
}

/** The part of a `Run` that services use. */
export interface LiveRun {
  readonly options: ServiceSpec;
  readonly cluster: Cluster;
  readonly interrupt: Interrupt;
  readonly record: RecordOperation;
  readonly faults: { readonly active: ReadonlyMap<string, FaultDeclaration> };
  readonly calls: {
    readonly observers: { onCompletion(call: { node: string; outcome: CallOutcome; endNs: number }): void }[];
  };
  readonly context: { onPhase(phase: 'quiet time'): void };
}
