// A variable that is meant for raft-chaos, but that nothing reads, is refused like an unknown flag.
// Otherwise a mistyped or removed option would silently change what is checked.

import type { Command } from 'commander';
import { didYouMean, UsageError } from '../base/errors.ts';
import { envNameOf } from '../base/options.ts';

/** The variables that are no option of a command, without their prefix. */
const otherVariables = [
  // See docs/reference/configuration.md.
  ...['AGENT_IMAGE', 'BASE_IMAGE', 'CLIENT_ADDRESSES', 'CONFIG', 'REGISTRY', 'SIM_WORKERS', 'SUBNET', 'YIELD_TIMEOUT'],
  // The pods of a Job get these.
  ...['JOB_ID', 'JOB_INPUT'],
  // This project's tests and scripts run commands with these.
  ...['CHROMIUM', 'CORPUS', 'DRAWN_SEED', 'KUBE_DIR', 'SKIPPED', 'TEST_SCALE', 'TEST_SEED'],
].map((name) => `RAFT_CHAOS_${name}`);

/**
 * Throws a UsageError if a variable is no option of any command. `loadAll` adds the options of the
 * commands that were not named, which is slow.
 */
export async function rejectUnknownVariables(program: Command, loadAll: () => Promise<void>): Promise<void> {
  const given = Object.keys(process.env).filter(
    (name) => /^raft[-_]?chaos[-_]/i.test(name) && !name.startsWith('RAFT_CHAOS_OPTION_') && process.env[name] !== '',
  );
  const findUnknown = () => given.find((name) => !knownTo(program).includes(name));
  if (findUnknown() !== undefined) {
    await loadAll();
  }
  const unknown = findUnknown();
  if (unknown !== undefined) {
    throw new UsageError('bad-option', `the environment variable ${unknown} is no option of raft-chaos`, {
      remedy: `${didYouMean(unknown, knownTo(program))}Unset it, or see CHANGELOG.md if an earlier release had it.`,
    });
  }
}

function knownTo(program: Command): readonly string[] {
  const ofCommand = ({ options, commands }: Command): string[] => [
    ...options.map((option) => envNameOf(option.name())),
    ...commands.flatMap(ofCommand),
  ];
  return [...otherVariables, ...ofCommand(program)];
}
