// Turns a condition of one group into a condition of all. The groups are polled side by side, so
// they share one timeout, and each request to a machine (`Reports.fetchFor`).

import { abbreviate, formatList } from '../../base/format.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import type { Run } from '../run-state.ts';
import type { Condition, Poll } from './settle.ts';

export type GroupFilter = (name: string) => boolean;

const maxNamed = 3;

/** Returns `group a`, or `groups a, b, c and 97 more`. */
export function nameGroups(names: readonly string[]): string {
  return `${names.length === 1 ? 'group' : 'groups'} ${formatList(abbreviate(names, maxNamed, String))}`;
}

/** A group's present members, without the serving nodes that are not among `nodes`. */
export function membersAmong({ cluster }: Run, view: ClusterView, nodes: readonly string[]): readonly string[] {
  const { isCoordinator } = cluster.groups.get(view.group);
  return view.members.filter((member) => isCoordinator || nodes.includes(member));
}

/**
 * Returns the poll of a condition that must hold once in each group that exists at the first poll.
 * A group that vanishes owes nothing more. `start` returns the poll of one group.
 */
export function inEachGroup(
  { cluster: { groups } }: Run,
  start: (view: ClusterView) => Condition['poll'],
  includes: GroupFilter = () => true,
): Condition['poll'] {
  let open: Map<string, Condition['poll']> | undefined;
  const latest = new Map<string, Poll>();
  const maxProgress = new Map<string, number>();

  return async (deadline) => {
    open ??= new Map(groups.all.flatMap(({ name }) => (includes(name) ? [[name, start(groups.view(name))]] : [])));
    const polled = [...open];
    const polls = await Promise.all(polled.map(([, poll]) => poll(deadline)));
    for (const [index, [name]] of polled.entries()) {
      const poll: Poll = groups.get(name).members.length === 0 ? { gaps: [] } : polls[index]!;
      latest.set(name, poll);
      if (poll.gaps.length === 0) {
        open.delete(name);
      }
      if (poll.progress !== undefined) {
        maxProgress.set(name, Math.max(poll.progress, maxProgress.get(name) ?? poll.progress));
      }
    }
    const progress = maxProgress.values().reduce((sum, each) => sum + each, 0);
    return { ...combine([...latest]), ...(maxProgress.size > 0 && { progress }) };
  };
}

type NamedPoll = readonly [group: string, poll: Poll];

function combine(all: readonly NamedPoll[]): Poll {
  const unmet = all.filter(([, { gaps }]) => gaps.length > 0);
  // What excuses one group does not excuse another.
  const stuck = unmet.filter(([, { excuse, doubt }]) => excuse === undefined && doubt === undefined);
  const decisive = [stuck, unmet, all].find(({ length }) => length > 0) ?? [];
  const whole = decisive.find(([group]) => group === wholeCluster)?.[1];
  const named = decisive.filter(([group]) => group !== wholeCluster);
  if (named.length === 0) {
    return whole ?? { gaps: [] };
  }

  const gapsOf = ([group, { gaps }]: NamedPoll) =>
    gaps.map((gap) => ({ ...gap, sentence: `Group ${group}: ${gap.sentence}`, details: { ...gap.details, group } }));
  const warnings = decisive.flatMap(([group, poll]) =>
    (poll.warnings ?? []).map((warning) =>
      typeof warning === 'string' ? warning : { ...warning, sentence: inGroups([group], warning.sentence) },
    ),
  );
  const told = decisive.filter(([, poll]) => (poll.summary ?? poll.warnings) !== undefined);
  const stats = named.flatMap(([group, poll]) => (poll.stats === undefined ? [] : [[group, poll.stats]]));
  const [awaitedGroup, { awaited }] = decisive[0]!;
  return {
    gaps: [...(whole?.gaps ?? []), ...named.flatMap(gapsOf)],
    summary: describeAll(decisive, 'summary'),
    doubt: describeAll(decisive, 'doubt'),
    excuse: decisive.find(([, { excuse }]) => excuse !== undefined)?.[1].excuse,
    isLast: decisive.some(([, { isLast }]) => isLast),
    ...(awaited !== undefined && { awaited: awaitedGroup === wholeCluster ? awaited : `${awaited} (${awaitedGroup})` }),
    ...(warnings.length > 0 && { warnings: [...new Set(warnings)].slice(0, maxNamed) }),
    ...(told.length > 0 && told.every(([, { untested }]) => untested) && { untested: true }),
    ...(stats.length > 0 && { stats: { ...whole?.stats, groups: Object.fromEntries(stats) } }),
  };
}

/** Groups of which the same is said share a clause. */
function describeAll(polls: readonly NamedPoll[], field: 'summary' | 'doubt'): string | undefined {
  const said = polls.filter(([, poll]) => poll[field] !== undefined);
  const alike = Map.groupBy(said, ([group, poll]) => `${group === wholeCluster} ${poll[field]}`);
  const describe = (each: readonly NamedPoll[]) =>
    inGroups(
      each.map(([group]) => group),
      each[0]![1][field]!,
    );
  return said.length === 0 ? undefined : abbreviate([...alike.values()], maxNamed, describe).join('; ');
}

function inGroups(names: readonly string[], clause: string): string {
  return names[0] === wholeCluster ? clause : `in ${nameGroups(names)}, ${clause}`;
}
