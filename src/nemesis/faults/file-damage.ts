// The faults of `disk:files=PATTERN`: a node is killed, its files are damaged, and it is restarted.
// The node may refuse to work, but the cluster must not lose or invent data.
//
// Healing normally leaves the damage in place, because a system may notice it much later. To keep a
// majority intact, all such faults of a run hit the same minority of nodes, which never count as
// healthy again.
//
// There is one exception. If a damaged node has exited by itself, healing restores the damaged
// files that the node has not changed since. The node can then run again, and the next fault can
// try other damage.

import * as v from 'valibot';
import { present } from '../../base/assert.ts';
import { UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports/clock.ts';
import { seededRandom } from '../../base/random.ts';
import { lastOutputLine } from '../../checker/verdict.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import type { DataFile } from '../../cluster/maintenance.ts';
import { existingNodesOf } from '../../system/image.ts';
import type { Fault, NemesisContext, NemesisOptions, NemesisSpec, RunOutline, TargetOf } from '../nemesis.ts';
import { allowedChoices, refuseIf, ShuffledCycle } from '../options.ts';
import { hitting, onNodes, parseNodesOption } from '../targets.ts';
import { hasExitedByItself } from './outage.ts';

const defaultTypes = ['bitflip', 'truncate'] as const;
export const damageTypes = [...defaultTypes, 'rollback'] as const;
/** The age of the copy that a rollback puts back. */
const copyAgeMs = 2000;

/** `file` and `offset` are fractions from 0 to 1, as the files differ in a replay in Docker. */
const position = { file: v.number(), offset: v.number(), bit: v.number() };
export const damageSchema = (cluster: Cluster) =>
  onNodes(cluster, { fault: v.picklist(damageTypes), files: v.string(), ...position });
type DamageTarget = TargetOf<typeof damageSchema>;

/** Refuses the runs in which damage could make a correct system fail, or would outlast the run. */
export function validateDamage(spec: NemesisSpec, { system, nodes, nemeses, runsProcesses }: RunOutline): void {
  const { fault, nodes: list } = spec.options;
  // Without `nodes=`, at least one node is damaged.
  const named = list?.split('+') ?? nodes.slice(0, 1);
  const isMinority = 2 * named.length < nodes.length && named.every((node) => nodes.includes(node));
  refuseIf(spec, !isMinority, 'may damage only a minority of three or more nodes');
  const hitsOthers = nemeses.some((other) => other.damagesFiles && other.nodes?.join('+') !== list);
  refuseIf(spec, hitsOthers, 'must have the same nodes= as the others with files=');
  const change = nemeses.find(({ changesMembers }) => changesMembers)?.name;
  refuseIf(spec, change !== undefined, `cannot run with ${change}, which could leave no majority of undamaged nodes`);
  refuseIf(
    spec,
    fault === 'rollback' && !nemeses.every(({ damagesFiles }) => damagesFiles),
    'cannot run with other faults, because a node cannot detect that its files were rolled back, so a further fault could make even a correct system lose data',
  );
  const problem = "cannot run with the system's observer, whose rules would blame a node for what it has lost";
  refuseIf(spec, system.observer !== undefined, problem);
  const isBorrowed = runsProcesses && existingNodesOf(system) !== null;
  refuseIf(spec, isBorrowed, 'does lasting damage, so it needs containers that the run creates');
}

export function damageChooser(options: NemesisOptions, context: NemesisContext) {
  const { random } = context;
  const files = options['files'];
  if (!files || /\*{2}/.test(files)) {
    throw new UsageError('bad-nemesis', 'nemesis disk: files= needs a file pattern without double asterisks', {
      remedy: 'Give a pattern for the end of the path, as in disk:files=*.wal.',
    });
  }
  if ('target' in options || 'group' in options || 'delay' in options) {
    throw new UsageError('bad-nemesis', 'nemesis disk: files= cannot be combined with target=, group= or delay=', {
      remedy: 'Remove that option. A run always damages the same minority of the nodes; choose them with nodes=.',
    });
  }
  const types = new ShuffledCycle(allowedChoices(options, 'fault', damageTypes, defaultTypes), random);
  const named = parseNodesOption(options, 'disk', context);

  return async (cluster: Cluster): Promise<DamageTarget> => ({
    fault: types.next(),
    files,
    nodes: named ?? minorityOf(cluster),
    file: random.fraction(),
    offset: random.fraction(),
    bit: random.integer(0, 7),
  });
}

/** Picks the minority to damage. It depends only on the seed, so all nemeses pick the same one. */
function minorityOf(cluster: Cluster): readonly string[] {
  const nodes = seededRandom(cluster.plan.seed).shuffle(servingNodes(cluster));
  return nodes.slice(0, Math.floor((nodes.length - 1) / 2)).sort();
}

/** Compiles globs joined by `+`, such as `*.wal+snap/db`. Each must match the end of a path. */
export function pathPattern(globs: string): RegExp {
  const escaped = globs.replace(/[^\w*+]/g, '\\$&');
  return new RegExp(`(^|/)(${escaped.replaceAll('*', '[^/]*').replaceAll('+', '|')})$`);
}

interface Damage {
  /** The file as it was before the damage. */
  readonly file: DataFile;
  /** The damaged content. */
  readonly content: Uint8Array;
  readonly sentence: string;
}

export function createFileDamage(target: DamageTarget, cluster: Cluster): Fault {
  const { fault: type, nodes, files: globs } = target;
  const maintenance = present(cluster.maintenance, 'the backend supports this fault');
  const damages = new Map<string, readonly Damage[]>();

  const damage = async (node: string): Promise<readonly string[]> => {
    let copies: readonly DataFile[] = [];
    if (type === 'rollback') {
      // The node is running, so the copy may fail. The fault then has no effect.
      copies = await maintenance.readFiles(node, pathPattern(globs)).catch(() => []);
      await sleep(cluster.clock, copyAgeMs * cluster.timeScale);
    }

    return whileDown(cluster, node, globs, async (files) => {
      const changes = type === 'rollback' ? rollBack(files, copies) : damageOne(files, target);
      if (changes.length === 0) {
        const condition = type === 'rollback' ? 'has changed since the fault began' : 'contains any data';
        return [`${node}: nothing was damaged, because no file in /data that matches ${globs} ${condition}`];
      }
      maintenance.mayExit.add(node);
      damages.set(node, changes);
      for (const { file, content } of changes) {
        await file.write(content);
      }
      return changes.map(({ sentence }) => `${node}: ${sentence}`);
    });
  };

  return {
    description: `${type} of ${globs} on ${nodes.join(' ')}`,
    verb: `${{ bitflip: 'flip a bit in', truncate: 'truncate', rollback: 'restore an earlier copy of' }[type]} ${globs} on`,
    effects: [
      { kind: 'restarted', nodes, by: 'kill' },
      { kind: 'faulty-disk', nodes },
    ],
    ...hitting(cluster, nodes),
    inject: async () => {
      const evidence = (await Promise.all(nodes.map(damage))).flat();
      const damaged = [...damages.keys()];
      const effects = [{ kind: 'damaged', nodes: damaged }] as const;
      return { evidence, effective: damaged.length > 0, effects, observed: { damaged } };
    },
    heal: async () => {
      const repairs = [...damages].map(([node, changes]) => repairIfExited(cluster, node, globs, changes));
      const evidence = (await Promise.all(repairs)).flat();
      return { evidence, effective: false, stillActive: damages.size > 0 || undefined, observed: {} };
    },
  };
}

/**
 * Kills a node, runs `work` on its matching files, and restarts the node. Resolves to the lines in
 * which `work` describes what it did. While the node is in `heldDown`, other faults cannot restart
 * it.
 */
async function whileDown(
  cluster: Cluster,
  node: string,
  globs: string,
  work: (files: readonly DataFile[]) => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const maintenance = present(cluster.maintenance, 'the backend supports this fault');
  const { heldDown } = maintenance;
  if (heldDown.has(node)) {
    return [`${node}: spared, as another fault is changing its files`];
  }
  heldDown.add(node);
  await cluster.kill(node);
  const files = maintenance.readFiles(node, pathPattern(globs));
  const evidence = await files.then(work).finally(() => heldDown.delete(node));
  await cluster.restart(node);
  return evidence;
}

function damageOne(files: readonly DataFile[], target: DamageTarget): readonly Damage[] {
  const candidates = files
    .map((file) => ({ file, usedBytes: countUsedBytes(file.content) }))
    .filter(({ usedBytes }) => usedBytes > 0);
  const chosen = candidates[Math.floor(target.file * candidates.length)];
  if (chosen === undefined) {
    return [];
  }

  const { file, usedBytes } = chosen;
  const offset = Math.floor(target.offset * usedBytes);
  if (target.fault === 'truncate') {
    const sentence = `truncated ${file.path} from ${file.content.length} to ${offset} bytes`;
    return [{ file, content: file.content.subarray(0, offset), sentence }];
  }
  const content = new Uint8Array(file.content);
  content[offset]! ^= 1 << target.bit;
  return [{ file, content, sentence: `flipped bit ${target.bit} of byte ${offset} of ${file.path}` }];
}

/** Returns a file's length without trailing zeros, which are usually preallocated space. */
function countUsedBytes(content: Uint8Array): number {
  const zeros = Buffer.alloc(4096);
  let end = content.length;
  while (end >= zeros.length && zeros.equals(content.subarray(end - zeros.length, end))) {
    end -= zeros.length;
  }
  return content.subarray(0, end).findLastIndex((byte) => byte !== 0) + 1;
}

function rollBack(files: readonly DataFile[], copies: readonly DataFile[]): readonly Damage[] {
  return files.flatMap((file) => {
    const content = copies.find(({ path }) => path === file.path)?.content;
    const hasChanged = content !== undefined && Buffer.compare(content, file.content) !== 0;
    return hasChanged ? [{ file, content, sentence: `put back an older copy of ${file.path}` }] : [];
  });
}

/** If the node has exited, restores the damaged files that it has not changed in the meantime. */
async function repairIfExited(cluster: Cluster, node: string, globs: string, damages: readonly Damage[]) {
  const { detail, exitCode } = await cluster.observe(node);
  const output = lastOutputLine(await cluster.lastOutput(node)) ?? 'none';
  const reaction = `${node}: process ${detail}, last output: ${output}`;
  if (!hasExitedByItself({ exitCode })) {
    return [reaction];
  }

  const repairs = await whileDown(cluster, node, globs, async (files) => {
    const evidence: string[] = [];
    for (const { file: original, content } of damages) {
      const file = files.find(({ path }) => path === original.path);
      if (file !== undefined && Buffer.compare(file.content, content) === 0) {
        await file.write(original.content);
        evidence.push(`${node}: repaired ${file.path}`);
      }
    }
    return evidence;
  });
  return [reaction, ...repairs];
}
