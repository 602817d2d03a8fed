// A store whose groups follow a given layout, for tests of where faults are aimed. It is cheap to
// simulate, because it has no protocol: the machines share their data and their leaders in memory,
// and a member takes over when its leader's heartbeat has stopped.

import { sleep } from '../../src/base/ports/clock.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import type { RunSpec } from '../../src/controller/spec/run-spec.ts';
import { validateSpec } from '../../src/controller/spec/validate-spec.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import type { GroupedStatus, GroupStatus, NodeStatus } from '../../src/system/node-status.ts';
import type { SimulatedMachine } from '../../src/system/simulated-machine.ts';
import type { TestedNode } from '../../src/system/tested-node.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

export interface Layout {
  /** The members of each group, its first leader first. A function gets the cluster's age in ms. */
  readonly groups?: Record<string, string> | ((ageMs: number) => Record<string, string>);
  readonly nodes: number;
  readonly leaderless?: readonly string[];
  /** The group that says that it holds all keys. */
  readonly holder?: string;
  /** Lets each group with a leader say which keys it holds. */
  readonly shardOf?: (key: string) => string;
  /** The `quorum` of the groups with a leader. It needs `shardOf`. */
  readonly quorum?: number;
  /** Adds the coordinator `quorum` with these claims. It is a worker if it `hasNoStatus`. */
  readonly claims?: readonly string[];
  readonly hasNoStatus?: true;
  readonly fields?: Partial<SystemDefinition>;
}

type Request = Omit<TestRequest, 'backend'>;

const port = 80;
const heartbeatMs = 200;
const electionMs = 500;

function systemOf({
  groups,
  nodes,
  leaderless = [],
  holder,
  claims,
  hasNoStatus,
  fields,
  ...shards
}: Layout): SystemDefinition {
  const heartbeatsNs = new Map<string, number>();
  const reigns = new Map<string, { leader: string; term: number }>();
  const sets = new Map<string, number[]>();
  let beginNs: number | undefined;

  const stateIn = (group: string, members: string[], node: string, nowNs: number): NodeStatus => {
    const isAlive = (each: string) => nowNs - (heartbeatsNs.get(each) ?? nowNs) < electionMs * 1e6;
    const reign = reigns.getOrInsert(group, { leader: members[0]!, term: 1 });
    const successor = members.find(isAlive);
    if (!isAlive(reign.leader) && successor !== undefined) {
      Object.assign(reign, { leader: successor, term: reign.term + 1 });
    }
    return { isLeader: reign.leader === node, ...reign, commitIndex: 0 };
  };

  const statusOf = ({ node, cluster, clock }: SimulatedMachine) => {
    const nowNs = clock.nowNs();
    const peers = [cluster.nodes, cluster.dependencies].map((all) => all.map(({ name }) => name));
    if (groups === undefined || !peers[0]!.includes(node)) {
      const members = peers.find((all) => all.includes(node))!;
      return stateIn(members[0]!, members, node, nowNs);
    }
    beginNs ??= nowNs;
    const layout = typeof groups === 'function' ? groups((nowNs - beginNs) / 1e6) : groups;
    const states = Object.entries(layout)
      .map(([name, members]) => [name, members.split(' ')] as const)
      .filter(([, members]) => members.includes(node))
      .map(([name, members]): [string, GroupStatus] => [
        name,
        leaderless.includes(name) ? { commitIndex: 0 } : stateIn(name, members, node, nowNs),
      ]);
    return { groups: Object.fromEntries(states) };
  };

  const simulate = (machine: SimulatedMachine) => {
    const { node, clock, server } = machine;
    void (async () => {
      for (; ; await sleep(clock, heartbeatMs)) {
        heartbeatsNs.set(node, clock.nowNs());
      }
    })();
    return clock.promise((ready) =>
      server.serve(
        { host: '0.0.0.0', port },
        ({ path, body }, respond) => {
          const [, action, name = ''] = path.split('/');
          if (action === 'transfer') {
            const reign = reigns.get(name)!;
            Object.assign(reign, { leader: body, term: reign.term + 1 });
          }
          const set = sets.getOrInsert(name, []);
          set.push(...(action === 'add' ? [body as number] : []));
          respond({ status: 200, body: action === 'status' ? statusOf(machine) : [...set] });
        },
        ready,
      ),
    );
  };

  const status = (node: TestedNode) => node.get<NodeStatus>('/status');
  const statusWithHolder = async (node: TestedNode) => {
    const { groups: states } = await node.get<GroupedStatus>('/status');
    return { groups: { ...states, [holder!]: { ...states[holder!], holds: () => true } } };
  };
  const statusWithShards = async (node: TestedNode) => {
    const states = Object.entries((await node.get<GroupedStatus>('/status')).groups).map(([name, state]) => {
      const holds = (key: string) => shards.shardOf!(key) === name;
      return [name, leaderless.includes(name) ? state : { ...state, holds, quorum: shards.quorum }];
    });
    return { groups: Object.fromEntries(states) };
  };
  const plainStatus = shards.shardOf === undefined ? status : statusWithShards;
  const quorum = { simulate, port, instances: 3, survives: claims ?? [], ...(!hasNoStatus && { status }) };
  return {
    name: 'grouped',
    kind: 'replicated',
    port,
    nodes,
    simulate,
    status: holder === undefined ? plainStatus : statusWithHolder,
    survives: ['kill', 'pause'],
    failoverMs: 2000,
    ...(claims && { dependencies: { quorum } }),
    actions: { transferLeadership: (leader, to, _, group) => leader.post(`/transfer/${group}`, to.name) },
    clients: {
      set: (node) => ({
        add: (set, element) => node.post(`/add/${set}`, element),
        read: (set) => node.get<number[]>(`/read/${set}`),
      }),
    },
    ...fields,
  };
}

export function groupedSpecOf(layout: Layout, request: Request): RunSpec {
  const system = { module: '<grouped>', definition: systemOf(layout) };
  return specOf({ backend: 'sim', system, rate: 10, finalRestart: 'none', ...request }, 1);
}

/** Simulates a run, or a variant of its spec. */
export async function runGrouped(layout: Layout, request: Request, change: Partial<RunSpec> = {}) {
  const spec = { ...groupedSpecOf(layout, request), ...change };
  const definitions = { system: systemOf(layout) };
  validateSpec(spec, definitions);
  return simulateRun(spec, definitions);
}
