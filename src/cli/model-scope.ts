import { Command, Option } from 'commander';
import { UsageError } from '../base/errors.ts';
import { nodeNames } from '../base/node-names.ts';
import { flagOf } from '../base/options.ts';
import { type NetworkKind, networks } from '../model/actors/actor.ts';
import { inputsOf, mostInputs } from '../model/raft/inputs.ts';
import { defaultScope, type RaftScope, raftLite } from '../model/raft/scope.ts';
import { isSymmetric } from '../model/raft/symmetry.ts';
import { protocolBugs } from '../node/program/bugs-of-the-protocol.ts';
import { sorted } from '../raft/protocol/configuration.ts';
import type { Configuration } from '../raft/protocol/messages.ts';
import { integerOption, readOptions } from './option-values.ts';
import { repeated } from './options.ts';

/** The model's numeric limits, each with a description and its minimum and maximum allowed values. */
const limits = {
  broadcasts: ['how many messages clients broadcast', 0, 20],
  reads: ['how many reads clients ask for', 0, 10],
  retries: ['how many messages a client broadcasts in a session, each of which may be sent again', 0, 10],
  snapshots: ['how many snapshots nodes take', 0, 10],
  keptEntries: ['how many entries before a snapshot stay in memory', 0, 20],
  transfers: ['how often a leader is asked to transfer its leadership', 0, 10],
  crashes: ['how many crashes there are at most', 0, 100],
  maxTerm: ['the last term in which an election begins', 1, 100],
  heartbeats: ['how many heartbeats a leader sends', 0, 100],
} as const satisfies { readonly [name in keyof RaftScope]?: readonly [about: string, low: number, high: number] };

/** The options that limit what can happen in the Raft model, such as the number of nodes and crashes, as parsed by commander. */
export type ScopeArguments = {
  readonly nodes?: string;
  readonly members?: string;
  readonly network?: NetworkKind;
  readonly lossy?: boolean;
  readonly change?: readonly string[];
  /** Whether crashed nodes restart. True unless `--no-recovery` is given. Likewise, `lostWrites` is true unless `--no-lost-writes` is given. */
  readonly recovery: boolean;
  readonly lostWrites: boolean;
  readonly prevote?: boolean;
  readonly checkQuorum?: boolean;
  readonly symmetry?: boolean;
  readonly compat?: 'raft-lite';
  readonly bug?: string;
} & { readonly [name in keyof typeof limits]?: string };

export function addScopeOptions(command: Command): Command {
  command
    .option('--nodes <count>', 'how many nodes (default: 3)')
    .option('--members <count>', 'how many of the nodes are members at first (default: all)')
    .addOption(
      new Option('--network <kind>', 'the kind of network (default: unordered-nonduplicating)').choices(networks),
    )
    .option('--lossy', 'messages may be lost');
  for (const [name, [about]] of Object.entries(limits)) {
    const usual = defaultScope[name as keyof typeof limits];
    command.option(`${flagOf(name)} <count>`, `${about} (default: ${usual})`);
  }
  return command
    .option('--change <members>', 'clients may ask for these members, as in n2,n3~; ~: a learner; repeatable', repeated)
    .option('--no-recovery', 'crashed nodes stay down')
    .option('--no-lost-writes', 'writes are durable at once, so that no crash loses anything')
    .option('--prevote', 'candidates ask first whether they would be elected')
    .option(
      '--check-quorum',
      'leaders without answers from a quorum step down, and nodes that hear from a leader do not vote',
    )
    .option('--symmetry', 'visit one of all states that differ only in which node is which')
    .addOption(new Option('--compat <model>', 'the nondeterminism of another model').choices(['raft-lite']))
    .addOption(new Option('--bug <name>', 'plant a bug of the protocol, as `run --bug` does').choices(bugNames));
}

const bugNames = protocolBugs.map(({ name }) => name);

export function resolveScope(given: ScopeArguments): RaftScope {
  const count = (name: string, text: string | undefined, usual: number, high: number): number =>
    text === undefined ? usual : integerOption(name, text, 1, high);
  const nodes = count('--nodes', given.nodes, defaultScope.nodes, 9);
  const network = given.network ?? defaultScope.network;
  if (given.compat === 'raft-lite') {
    const takes = '--compat raft-lite takes only --nodes, --network and --symmetry of the options of a model';
    refuseAllBut(['nodes', 'network', 'symmetry', 'compat'], given, takes);
    return withSymmetry(raftLite(nodes, network, false), given.symmetry ?? defaultScope.symmetry);
  }
  const readers = Object.entries(limits).map(([name, [, low, high]]) => {
    return [name, (text: string) => ({ [name]: integerOption(flagOf(name), text, low, high) })] as const;
  });
  const scope: RaftScope = {
    ...defaultScope,
    ...readOptions<RaftScope>(Object.fromEntries(readers), given),
    ...{ nodes, members: count('--members', given.members, nodes, nodes), network },
    lossy: given.lossy ?? defaultScope.lossy,
    changes: given.change?.map((members) => parseMembers(members, nodes)) ?? defaultScope.changes,
    recovers: given.recovery && defaultScope.recovers,
    lostWrites: given.lostWrites && defaultScope.lostWrites,
    preVote: given.prevote ?? defaultScope.preVote,
    checkQuorum: given.checkQuorum ?? defaultScope.checkQuorum,
  };
  const asked = inputsOf(scope).length;
  if (asked > mostInputs) {
    throw new UsageError('bad-option', `clients ask for ${asked} things in all: at most ${mostInputs}`);
  }
  return withSymmetry(scope, given.symmetry ?? defaultScope.symmetry);
}

/**
 * The maximum number of nodes allowed with `--symmetry`, which treats states as equal if they differ only by a permutation of the nodes. Each state
 * is compared under every permutation. Five nodes already have 120 permutations, and more would be too slow.
 */
const mostAlike = 5;

function withSymmetry(scope: RaftScope, symmetry: boolean): RaftScope {
  const { nodes } = scope;
  if (symmetry && nodes > mostAlike) {
    throw new UsageError('bad-option', `--symmetry: ${nodes} nodes have too many orders; at most ${mostAlike} nodes`);
  }
  if (symmetry && !isSymmetric(scope)) {
    throw new UsageError('bad-option', '--symmetry: with --members or --change the nodes are not alike');
  }
  return { ...scope, symmetry };
}

function parseMembers(text: string, nodes: number): Configuration {
  const names = nodeNames(nodes);
  const members = text.split(',').map((word) => {
    const id = word.replace(/~$/, '');
    return { id, address: '', standing: word.endsWith('~') ? ('learner' as const) : ('voter' as const) };
  });
  const known = members.every(({ id }, at) => names.includes(id) && members.findIndex((m) => m.id === id) === at);
  if (known && members.some(({ standing }) => standing === 'voter')) return sorted(members);
  throw new UsageError('bad-option', `--change ${JSON.stringify(text)}: not members of a cluster`, {
    remedy: `Give some of ${names.join(', ')}, each once, as in n2,n3~; at least one that is no learner.`,
  });
}

/**
 * Throws a UsageError if any option that configures the Raft model, such as `--nodes`, is set but not listed in `allowed`. The chosen model would
 * silently ignore it.
 */
export function refuseAllBut(allowed: readonly string[], given: ScopeArguments, takes: string): void {
  const stray = addScopeOptions(new Command()).options.filter((option) => {
    const name = option.attributeName() as keyof ScopeArguments;
    return !allowed.includes(name) && given[name] !== (option.negate || undefined);
  });
  if (stray.length > 0) throw new UsageError('bad-option', `${stray.map(({ long }) => long).join(', ')}: ${takes}`);
}
