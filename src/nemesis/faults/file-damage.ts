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

import { present } from '../../base/assert.ts';
import { UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports/clock.ts';
import { seededRandom } from '../../base/random.ts';
import { lastOutputLine } from '../../checker/verdict.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import type { DataFile } from '../../cluster/maintenance.ts';
import type { ChooseTarget, Fault, FaultTarget, NemesisContext, NemesisOptions } from '../nemesis.ts';
import { allowedChoices, parseChoice, ShuffledCycle } from '../options.ts';
import { leavesQuorum, parseNodesOption, targetedNodes } from '../targets.ts';
import { hasExitedByItself } from './outage.ts';

export const damageTypes = ['bitflip', 'truncate', 'rollback'] as const;
/** The age of the copy that a rollback puts back. */
const copyAgeMs = 2000;

export function damageChooser(options: NemesisOptions, context: NemesisContext): ChooseTarget {
  const { random } = context;
  const files = options.get('files');
  if (!files || /\*{2}/.test(files)) {
    throw new UsageError('bad-nemesis', 'nemesis disk: files= needs a file pattern without double asterisks', {
      remedy: 'Give a pattern for the end of the path, as in disk:files=*.wal.',
    });
  }
  if (options.has('target') || options.has('delay')) {
    throw new UsageError('bad-nemesis', 'nemesis disk: files= cannot be combined with target= or delay=', {
      remedy: 'Remove that option. A run always damages the same minority of the nodes; choose them with nodes=.',
    });
  }
  const types = new ShuffledCycle(allowedChoices(options, 'fault', damageTypes, ['bitflip', 'truncate']), random);
  const named = parseNodesOption(options, 'disk', context);

  return async (cluster) => ({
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

export function createFileDamage(target: FaultTarget, cluster: Cluster): Fault {
  const type = parseChoice(target['fault'], damageTypes, 'fault');
  const nodes = targetedNodes(target, cluster);
  const globs = String(target['files']);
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
      const changes = type === 'rollback' ? rollBack(files, copies) : damageOne(files, type, target);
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
    leavesQuorum: leavesQuorum(cluster, nodes),
    hit: nodes,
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

/**
 * Damages one of the files. The target gives `file` and `offset` as fractions from 0 to 1, because
 * the number and sizes of the files differ when a run is replayed in Docker.
 */
function damageOne(files: readonly DataFile[], type: 'bitflip' | 'truncate', target: FaultTarget): readonly Damage[] {
  const candidates = files
    .map((file) => ({ file, usedBytes: countUsedBytes(file.content) }))
    .filter(({ usedBytes }) => usedBytes > 0);
  const chosen = candidates[Math.floor(Number(target['file']) * candidates.length)];
  if (chosen === undefined) {
    return [];
  }

  const { file, usedBytes } = chosen;
  const offset = Math.floor(Number(target['offset']) * usedBytes);
  if (type === 'truncate') {
    const sentence = `truncated ${file.path} from ${file.content.length} to ${offset} bytes`;
    return [{ file, content: file.content.subarray(0, offset), sentence }];
  }
  const bit = Number(target['bit']);
  const content = new Uint8Array(file.content);
  content[offset]! ^= 1 << bit;
  return [{ file, content, sentence: `flipped bit ${bit} of byte ${offset} of ${file.path}` }];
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
