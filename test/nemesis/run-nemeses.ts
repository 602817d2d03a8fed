import { seededRandom } from '../../src/base/random.ts';
import type { FaultDeps } from '../../src/nemesis/ports.ts';
import { Schedulers } from '../../src/nemesis/schedulers.ts';
import { createNemesis, parseNemesis } from '../../src/nemesis/spec.ts';

/** Runs nemeses on a started cluster, without the rest of a run. */
export function runNemeses(specs: readonly string[], ports: FaultDeps, timeLimitMs: number): Promise<void> {
  const random = seededRandom(1);
  const facts = { timeLimitMs, hasSpareReplica: true };
  const nemeses = specs.map((spec) => createNemesis(parseNemesis(spec), { random, nodes: ports.cluster.nodes }, facts));
  const settings = { ...facts, random, electionTimeoutMs: undefined };
  return new Schedulers(nemeses, ports, { ...settings, maxExtensionMs: 0, mayKillAll: true, stepKinds: [] }).run();
}
