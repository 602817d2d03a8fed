import { UsageError } from '../base/errors.ts';
import { nodeNames } from '../base/node-names.ts';
import { areLimits, mostPaddingBytes } from '../node/options.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { assertSound, highestRate, mostNodes, type RunOptions } from './options.ts';
import { ownSystem } from './own-system.ts';

/** Checks that stored options describe a valid run, and throws a UsageError if not. The options' types must already have been validated. */
export function requireRunOptions(stored: RunOptions, path: string): RunOptions {
  // Runs stored by earlier versions lack `application` and `paddingBytes`, so fill in defaults.
  const options: RunOptions = { ...{ application: 'memory', paddingBytes: 0 }, ...stored };
  const { backend, system, foreign, nodes, rate, seed, bug, timing, limits, world, script } = options;
  const isOwn = foreign === null;
  const sound: Readonly<Record<string, boolean>> = {
    system: !isOwn || system === ownSystem.name,
    // Node names are used in file paths, so allow only the names that this program generates.
    nodes: nodes.length > 0 && nodes.length <= mostNodes && nodes.join() === nodeNames(nodes.length).join(),
    rate: rate <= highestRate,
    seed: seed <= 0xffffffff,
    bug: bug === null || ownSystem.observer?.bugs?.some(({ name }) => name === bug) === true,
    timing: isOwn === (timing !== null),
    limits: areLimits(limits),
    paddingBytes: options.paddingBytes <= mostPaddingBytes,
    thread: options.thread !== true || (isOwn && backend === 'docker'),
    world: (backend === 'sim') === (world !== null),
    script: script === null || backend === 'sim',
  };
  const wrong = Object.keys(sound).filter((field) => !sound[field]);
  if (wrong.length === 0) {
    assertSound(options);
    return options;
  }
  throw new UsageError('bad-run', `${path} has no valid ${wrong.join(', ')}`, {
    remedy: 'The file was damaged, or made by another version of raft-chaos: make the run again by its command.',
  });
}

/** Fills in the defaults of options that the system's module has gained since the run was stored. */
export function withNewOptions(stored: RunOptions, system: SystemDefinition | undefined): RunOptions {
  const { foreign } = stored;
  if (foreign === null) return stored;
  const defaults = Object.entries(system?.options ?? {}).map(([name, option]) => [name, option.default]);
  return { ...stored, foreign: { ...foreign, options: { ...Object.fromEntries(defaults), ...foreign.options } } };
}
