// The flags that set the scope of the Raft model: how many nodes it has, and how much may happen to
// them. `model check` and `model explore` share them.

import { Command, Option } from 'commander';
import { UsageError } from '../base/errors.ts';
import { nodeNames } from '../base/node-names.ts';
import { flagOf } from '../base/options.ts';
import { type NetworkKind, networks } from '../model/actors/actor.ts';
import { inputsOf, maxInputs } from '../model/raft/inputs.ts';
import { defaultScope, type RaftScope, raftLiteScope } from '../model/raft/scope.ts';
import { isSymmetric } from '../model/raft/symmetry.ts';
import { protocolBugs } from '../node/program/protocol-bugs.ts';
import { sortById } from '../raft/protocol/configuration.ts';
import type { Configuration } from '../raft/protocol/messages.ts';
import { parseIntegerOption } from './option-values.ts';
import { collectValues } from './options.ts';

/**
 * The model's numeric limits, each with a description and its minimum and maximum allowed values.
 */
const limits = {
  broadcasts: { description: 'number of client broadcasts', min: 0, max: 20 },
  reads: { description: 'number of client reads', min: 0, max: 10 },
  retries: { description: 'number of client messages that may be sent again', min: 0, max: 10 },
  snapshots: { description: 'number of snapshots', min: 0, max: 10 },
  transfers: { description: 'maximum leadership transfers per term', min: 0, max: 10 },
  crashes: { description: 'maximum number of crashes', min: 0, max: 100 },
  maxTerm: { description: 'last term in which an election may start', min: 1, max: 100 },
  heartbeats: { description: 'maximum heartbeats per leader and term', min: 0, max: 100 },
} as const satisfies { readonly [name in keyof RaftScope]?: { description: string; min: number; max: number } };

/**
 * The options that limit what can happen in the Raft model, such as the number of nodes and
 * crashes, as parsed by commander.
 */
export type ScopeArguments = {
  readonly nodes?: string;
  readonly members?: string;
  readonly network?: NetworkKind;
  readonly lossy?: boolean;
  readonly change?: readonly string[];
  /** True unless `--no-lost-writes` is given. */
  readonly lostWrites: boolean;
  readonly prevote?: boolean;
  readonly checkQuorum?: boolean;
  readonly symmetry?: boolean;
  /**
   * Restricts the model to the events of the model in raft-lite, another Raft implementation, so
   * that the results of the two can be compared.
   */
  readonly compat?: 'raft-lite';
  readonly bug?: string;
} & { readonly [name in keyof typeof limits]?: string };

export function addScopeOptions(command: Command): Command {
  command
    .option('--nodes <count>', 'number of nodes (default: 3)')
    .option('--members <count>', 'number of initial members (default: all nodes)')
    .addOption(
      new Option('--network <kind>', 'network semantics (default: unordered-nonduplicating)').choices(networks),
    )
    .option('--lossy', 'messages may be lost');

  for (const [name, { description }] of Object.entries(limits)) {
    const defaultValue = defaultScope[name as keyof typeof limits];
    command.option(`${flagOf(name)} <count>`, `${description} (default: ${defaultValue})`);
  }

  return command
    .option(
      '--change <members>',
      'a membership change to request, such as n2,n3~ (~ marks a learner; repeatable)',
      collectValues,
    )
    .option('--no-lost-writes', 'writes are durable immediately, so crashes lose no data')
    .option('--prevote', 'enable the PreVote phase')
    .option(
      '--check-quorum',
      'enable CheckQuorum: leaders step down without a quorum, and followers of a live leader do not vote',
    )
    .option('--symmetry', 'enable symmetry reduction: merge states that differ only in node names')
    .addOption(
      new Option('--compat <model>', 'use the events and properties of another model, for comparison').choices([
        'raft-lite',
      ]),
    )
    .addOption(new Option('--bug <name>', 'plant a protocol bug, as `run --bug` does').choices(bugNames));
}

const bugNames = protocolBugs.map(({ name }) => name);

export function resolveScope(args: ScopeArguments): RaftScope {
  const parseCount = (name: string, text: string | undefined, defaultValue: number, max: number): number =>
    text === undefined ? defaultValue : parseIntegerOption(name, text, 1, max);
  const nodes = parseCount('--nodes', args.nodes, defaultScope.nodes, 9);
  const network = args.network ?? defaultScope.network;
  if (args.compat === 'raft-lite') {
    const reason = '--compat raft-lite supports only --nodes, --network and --symmetry';
    rejectOptionsExcept(['nodes', 'network', 'symmetry', 'compat'], args, reason);
    return withSymmetry(raftLiteScope(nodes, network, false), args.symmetry ?? defaultScope.symmetry);
  }

  const overrides = Object.entries(limits).flatMap(([name, { min, max }]) => {
    const value = args[name as keyof typeof limits];
    return value === undefined ? [] : [[name, parseIntegerOption(flagOf(name), String(value), min, max)] as const];
  });
  const scope: RaftScope = {
    ...defaultScope,
    ...Object.fromEntries(overrides),
    nodes,
    members: parseCount('--members', args.members, nodes, nodes),
    network,
    lossy: args.lossy ?? defaultScope.lossy,
    changes: args.change?.map((members) => parseMembers(members, nodes)) ?? defaultScope.changes,
    lostWrites: args.lostWrites && defaultScope.lostWrites,
    preVote: args.prevote ?? defaultScope.preVote,
    checkQuorum: args.checkQuorum ?? defaultScope.checkQuorum,
  };

  const inputCount = inputsOf(scope).length;
  if (inputCount > maxInputs) {
    throw new UsageError('bad-option', `too many client requests: ${inputCount} (the maximum is ${maxInputs})`);
  }
  return withSymmetry(scope, args.symmetry ?? defaultScope.symmetry);
}

/**
 * The maximum number of nodes allowed with `--symmetry`, which treats states as equal if they
 * differ only by a permutation of the nodes. Each state is compared under every permutation. Five
 * nodes already have 120 permutations, and more would be too slow.
 */
const maxSymmetricNodes = 5;

function withSymmetry(scope: RaftScope, symmetry: boolean): RaftScope {
  const { nodes } = scope;
  if (symmetry && nodes > maxSymmetricNodes) {
    throw new UsageError('bad-option', `--symmetry supports at most ${maxSymmetricNodes} nodes, got ${nodes}`);
  }
  if (symmetry && !isSymmetric(scope)) {
    throw new UsageError('bad-option', '--symmetry cannot be combined with --members or --change');
  }
  return { ...scope, symmetry };
}

/** Parses the value of `--change`, such as `n2,n3~`, in which `~` marks a learner. */
function parseMembers(text: string, nodes: number): Configuration {
  const names = nodeNames(nodes);
  const members = text.split(',').map((token) => {
    const id = token.replace(/~$/, '');
    return { id, address: '', role: token.endsWith('~') ? ('learner' as const) : ('voter' as const) };
  });
  const ids = members.map(({ id }) => id);
  const areValid = new Set(ids).size === ids.length && ids.every((id) => names.includes(id));
  if (areValid && members.some(({ role }) => role === 'voter')) {
    return sortById(members);
  }
  throw new UsageError('bad-option', `--change ${JSON.stringify(text)}: invalid member list`, {
    remedy: `List distinct nodes from ${names.join(', ')}, including at least one voter, such as n2,n3~.`,
  });
}

/**
 * Throws a UsageError if any option that configures the Raft model, such as `--nodes`, is set but
 * not listed in `allowed`. The chosen model would silently ignore it.
 */
export function rejectOptionsExcept(allowed: readonly string[], args: ScopeArguments, reason: string): void {
  const unsupported = addScopeOptions(new Command()).options.filter((option) => {
    const name = option.attributeName() as keyof ScopeArguments;
    // Commander sets the value of a `--no-...` flag to true if the flag is absent.
    const valueIfAbsent = option.negate ? true : undefined;
    return !allowed.includes(name) && args[name] !== valueIfAbsent;
  });
  if (unsupported.length > 0) {
    throw new UsageError('bad-option', `${unsupported.map(({ long }) => long).join(', ')}: ${reason}`);
  }
}
