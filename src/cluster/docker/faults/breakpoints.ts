import type { ScopedBreakpoint } from '../../agent/protocol.ts';
import type { Breakpoints, Watch } from '../../breakpoints.ts';
import type { AgentLink } from '../../containers/agent-link.ts';

/**
 * Implements breakpoints through the nodes' agents. The nodes' system calls must be intercepted
 * (see ../launcher.ts).
 */
export function agentBreakpoints(linkOf: (node: string) => AgentLink): Breakpoints {
  let watchCount = 0;
  const watch = async (node: string, breakpoint: ScopedBreakpoint | null, onReached?: () => void): Promise<Watch> => {
    const watchId = ++watchCount;
    await linkOf(node).request('watch', { watchId, breakpoint });
    return {
      take: async () => {
        const events = await linkOf(node).request('takeEvents', { watchId });
        if (events.length > 0) {
          onReached?.();
        }
        return events;
      },
      end: async () => void (await linkOf(node).request('unwatch', { watchId })),
    };
  };
  return {
    record: (node) => watch(node, null),
    set: (node, breakpoint, onReached) => watch(node, { ...breakpoint, scope: 'node' }, onReached),
    holdThread: (node, point) => watch(node, { ...point, when: 'before', scope: 'thread' }),
  };
}
