// Attaches four monitors to a starting node. They check guarantees that matter to operators:
//
//   ResourceMonitor   memory and disk use stay within their bounds
//   CatchUpMonitor    a follower that is behind catches up without needing a second snapshot
//   StatusMonitor     the library's `status` and `metrics` match the node's real state
//   HandoverMonitor   leadership is transferred to a node that can serve clients, and a graceful
//                     stop leaves nothing unfinished

import type { RuleViolation } from '../../checker/protocol.ts';
import type { StoredFiles } from '../../system/observer.ts';
import type { RaftSettings } from '../options.ts';
import type { CallObserver, NodeObserver } from '../program/node-observer.ts';
import { CatchUpMonitor } from './catch-up-monitor.ts';
import { HandoverMonitor } from './handover-monitor.ts';
import { ResourceMonitor } from './resource-monitor.ts';
import { StatusMonitor } from './status-monitor.ts';

interface OperationContext {
  readonly node: string;
  readonly settings: RaftSettings;
  readonly disk: StoredFiles;
  readonly onViolation: (violation: RuleViolation) => void;
}

/** Adds these checks to the observer of a node that is starting. */
export function withOperationChecks(
  { node, settings, disk, onViolation }: OperationContext,
  inner: CallObserver,
): NodeObserver {
  const reporter = (rule: RuleViolation['rule']) => (problem: string) =>
    onViolation({ rule, nodes: [node], sentence: `${node} ${problem}` });
  const resources = new ResourceMonitor(settings, disk, reporter('bounded-resources'));
  const catchUp = new CatchUpMonitor(reporter('catch-up'));
  const status = new StatusMonitor(reporter('true-status'));
  const handover = new HandoverMonitor(reporter('handover'));

  return {
    ...inner,
    onStep: (before, after, events, effects) => {
      inner.onStep(before, after, events, effects);
      const step = { before, after, events, effects };
      status.stepped(step, resources.unappliedIn(before));
      resources.stepped(step);
      catchUp.stepped(step);
      handover.stepped(step);
    },
    onNotice: (code) => {
      inner.onNotice(code);
      if (code === 'catch-up-abandoned') {
        catchUp.onAbandoned();
      }
    },
    onConfigured: (own) => {
      inner.onConfigured(own);
      resources.onConfigured(own.compaction);
    },
    onStarted: (raft) => {
      inner.onStarted(raft);
      status.onStarted(raft);
      handover.onStarted(raft);
    },
    onStop: () => {
      handover.onStop();
      return () => {
        inner.application.onStopped();
        inner.leadership.onStopped();
        handover.onStopped();
        status.onStopped();
      };
    },
    onApplied: (position) => resources.onApplied(position),
    onSnapshot: () => resources.onSnapshot(),
    onBackingUp: (hasBegun) => resources.onBackingUp(hasBegun),
  };
}
