import type { ValuesOf } from '../../base/options.ts';
import type { derivedOptions, plainOptions } from './run-options.ts';
import type { RunSpec } from './run-spec.ts';
import type { LoadedCode } from './user-module.ts';

/**
 * A run's parsed options, with its system, workload and nemeses loaded. Omitted options get their
 * defaults, or values that the seed draws (draw.ts).
 */
export interface RunRequest extends LoadedCode, ValuesOf<typeof plainOptions & typeof derivedOptions> {
  readonly backend: RunSpec['backend'];
}
