// Lets a player play given episodes on three simulated Raft nodes, and tells what it did as text.
// Of a run, there is only a stand-in for its clients.
//
// A line begins with the milliseconds since its episode began. Those that tell of the end of an
// episode have no time, because that depends on the nodes.

import { sleep } from '../../../src/base/ports/clock.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { createSimulation } from '../../../src/controller/simulation.ts';
import type { Episode, PlayedEpisode } from '../../../src/history/episode.ts';
import { Countdown } from '../../../src/nemesis/player/countdown.ts';
import { Player } from '../../../src/nemesis/player/player.ts';
import type { AcknowledgedWrite, LoadLimit, PlayerDeps } from '../../../src/nemesis/ports.ts';
import { createNemesis, parseNemesis } from '../../../src/nemesis/spec.ts';
import { callNode, untilBroadcast } from '../../cluster/conformance-steps.ts';
import { specOf } from '../../support/spec.ts';

export interface Setting extends Partial<Pick<PlayerDeps, 'userNemeses' | 'staysStuck'>> {
  readonly nemeses: readonly string[];
  readonly timeLimitMs?: number;
  /** From this time of an episode on, clients count as served. A long fault waits 3 s for that. */
  readonly servedAtMs?: number;
}

const systemOptions = { heartbeat: '20ms', 'election-timeout': '100ms..200ms' };

export function episodeOf(...steps: Episode['steps']): Episode {
  return { electionMs: 200, steps };
}

export async function transcriptOf(setting: Setting, ...episodes: readonly Episode[]): Promise<string> {
  const { userNemeses, servedAtMs, timeLimitMs = 60_000, staysStuck = async () => false } = setting;
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3, systemOptions }, 1), { traced: false });
  const { clock, nodes } = cluster;
  await cluster.drive(cluster.start());
  await cluster.drive(untilBroadcast(cluster, 'n1', 'first'));

  const lines: string[] = [];
  const descriptions = new Map<string, string>();
  let beginNs = 0;
  const elapsedMs = () => Math.round((clock.nowNs() - beginNs) / 1e6);
  const tell = (text: string, time: number | string = elapsedMs()) => lines.push(`${`${time}`.padStart(6)}  ${text}`);

  const record: PlayerDeps['record'] = ({ type, f, value }) => {
    const { fault, description } = value as { fault: string; description: string };
    if (f === 'episode' && type === 'invoke') {
      beginNs = clock.nowNs();
      lines.push(`episode ${(value as PlayedEpisode).number}`);
    } else if (f === 'episode') {
      for (const line of describeResult(value as PlayedEpisode)) {
        tell(line, '');
      }
    } else if (type === 'invoke' && f.startsWith('start-')) {
      descriptions.set(fault, description);
      tell(`inject ${fault}: ${description}`);
    } else if (type === 'invoke' && f.startsWith('stop-')) {
      tell(`heal   ${fault}: ${descriptions.get(fault)}`);
    }
  };

  const countdown = new Countdown(clock, clock.nowNs() + timeLimitMs * 1e6);
  const context = { nodes, userNemeses, random: seededRandom(1) };
  const deps: PlayerDeps = {
    ...startClients(cluster, countdown),
    cluster,
    nemeses: setting.nemeses.map((text) => createNemesis(parseNemesis(text), context)),
    userNemeses,
    record,
    loadShares: { busy: 1, idle: 1 },
    service:
      servedAtMs === undefined
        ? undefined
        : { timeoutMs: 3000, isServed: () => elapsedMs() >= servedAtMs, isKeyFailing: () => false },
    hasLinearizableReads: false,
    mayKillAll: false,
    staysStuck: async (isCaughtUp) => {
      const isStuck = await staysStuck(isCaughtUp);
      tell(isStuck ? 'stuck' : `settled${isCaughtUp ? '' : ', but not seen to catch up'}`, '');
      return isStuck;
    },
    grace: (durationMs) => sleep(clock, durationMs),
  };
  await cluster.drive(new Player(deps, countdown).play(episodes)).finally(() => {
    countdown.stop();
    return cluster.stop();
  });
  return `\n${lines.join('\n')}\n`;
}

function describeResult({ focus, taken, hardCase, failoversMs, isCutShort }: PlayedEpisode): string[] {
  return [
    ...(focus === undefined
      ? []
      : taken.map(({ index, sentence }) => `#${index} ${sentence.replaceAll(focus, 'FOCUS')}`)),
    `steps taken: ${[...new Set(taken.map(({ index }) => index))].join(', ') || 'none'}`,
    ...failoversMs.map(() => 'measured a failover'),
    ...(hardCase ? [`${hardCase.name} ${hardCase.reached ? 'reached' : 'missed'}: ${hardCase.outcome}`] : []),
    ...(isCutShort ? ['cut short'] : []),
  ];
}

/** Each node has one client, which writes every 40 ms. */
function startClients(cluster: SimCluster, countdown: Countdown): Pick<PlayerDeps, 'load' | 'writes'> {
  const { clock, nodes } = cluster;
  const acknowledged: AcknowledgedWrite[] = [];
  const counts = new Map<string, number>();
  let limit = null as LoadLimit | null;

  const write = async (node: string): Promise<void> => {
    counts.set(node, (counts.get(node) ?? 0) + 1);
    const request = { method: 'POST', path: '/broadcast', body: { message: `${node} ${counts.get(node)}` } };
    const beginNs = clock.nowNs();
    const response = await callNode(cluster, node, request, 200).catch(() => null);
    if (response?.status === 200) {
      acknowledged.push({ node, beginNs, endNs: clock.nowNs(), keys: [] });
    }
  };
  for (const node of nodes) {
    void (async () => {
      for (; !countdown.isOver; await countdown.sleep(40)) {
        if (limit === null || limit.nodes.includes(node)) {
          await write(node);
        }
      }
    })();
  }

  return {
    load: {
      restrict: (newLimit) => {
        limit = newLimit;
      },
      throttle: () => {},
      startNow: () => {},
      requestCount: (node) => counts.get(node) ?? 0,
    },
    writes: {
      timeoutMs: 5000,
      areStalled: () => false,
      areReadsUnserved: () => false,
      haveAllWritten: () => nodes.every((node) => acknowledged.some((each) => each.node === node)),
      acknowledgedWrites: () => acknowledged.length,
      acknowledged: () => acknowledged,
      open: () => [],
    },
  };
}
