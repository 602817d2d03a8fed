import type { Clock } from '../../base/clock.ts';
import type { ProtocolHooks } from '../../raft/member.ts';
import { protocolHooks } from './node.ts';
import type { NodeSettings } from './settings.ts';
import { traceFile } from './trace-file.ts';

/** With `--thread`, the library calls this in its thread, where the trace is written and protocol bugs are planted. */
export function createHooks(settings: NodeSettings, clock: Clock): ProtocolHooks {
  return protocolHooks(settings, { clock, trace: traceFile(clock, settings.dataDirectory), watch: null });
}
