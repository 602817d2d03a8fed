import type { ScopedBreakpoint } from '../../agent/protocol.ts';
import type { Breakpoints, Watch } from '../../breakpoints.ts';
import type { AgentLink } from '../../containers/agent-link.ts';

/**
 * Implements breakpoints for containers. A *breakpoint* blocks a node, or one of its threads, at a
 * chosen event, such as a file operation or a line of output, so that a fault can hit exactly
 * there. The node's agent sees these events only if it intercepts the node's system calls (see
 * ../launcher.ts).
 */
export function agentBreakpoints(linkOf: (node: string) => AgentLink): Breakpoints {
  let watchCount = 0;
  // Without a breakpoint, a watch records all of the node's events. With one, it records only the
  // event that triggers the breakpoint, so any event means that the node has reached it.
  const watch = async (
    node: string,
    breakpoint: ScopedBreakpoint | null,
    peers: readonly string[] = [],
    onReached?: (event: string) => void,
  ): Promise<Watch> => {
    const watchId = ++watchCount;
    await linkOf(node).request('watch', { watchId, breakpoint, peers });
    return {
      take: async () => {
        const events = await linkOf(node).request('takeEvents', { watchId });
        if (events[0] !== undefined) {
          onReached?.(events[0]);
        }
        return events;
      },
      end: async () => void (await linkOf(node).request('unwatch', { watchId })),
    };
  };
  return {
    record: (node, peers) => watch(node, null, peers),
    set: (node, breakpoint, onReached, peers) => watch(node, { ...breakpoint, scope: 'node' }, peers, onReached),
    holdThread: (node, point) => watch(node, { ...point, when: 'before', scope: 'thread' }),
  };
}
