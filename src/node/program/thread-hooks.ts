import type { Clock } from '../../base/ports/clock.ts';
import { batchedAppender } from '../../base/real/batched-file.ts';
import type { ProtocolHooks } from '../../raft/member.ts';
import { protocolHooks } from './node.ts';
import type { NodeSettings } from './settings.ts';

/** With `--option thread=true`, the Raft library calls this in its worker thread, to set up tracing and any planted protocol bug there. */
export function createHooks(settings: NodeSettings, clock: Clock): ProtocolHooks {
  const trace = { nowNs: () => clock.nowNs(), append: batchedAppender(`${settings.dataDirectory}/trace.jsonl`) };
  return protocolHooks(settings, { clock, trace, observer: null });
}
