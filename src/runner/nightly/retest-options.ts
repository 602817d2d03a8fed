// Chooses the system options (`--option`) for a retest, which repeats a run that failed on an
// earlier night. Options that the user sets take their values from today's configuration, because
// the fix may be a change of configuration. The others come from the ledger, the file that records
// failed runs. That file is untrusted, so its free text must be confirmed (../stored-values.ts).

import { parseOptions } from '../../base/options.ts';
import { type RunOptions, runOptions } from '../../controller/spec/run-options.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import type { TestCase } from '../many/test-case.ts';
import { systemOptionsOf } from '../many/test-case.ts';
import { loadRequest } from '../run-seed.ts';
import { requireConfirmedValues } from '../stored-values.ts';

/**
 * Returns the options with which to repeat the failed run `stored`. This loads the modules that
 * `stored` names, so the caller must first verify that the user's own configuration names them too
 * (`requireNamedCode`). `configured` names the system options that the user had set in that run,
 * and `tests` are today's tests of the same system. Throws a UsageError if the ledger supplies a
 * value that is not allowed.
 */
export async function retestOptions(
  stored: RunOptions,
  configured: readonly string[],
  tests: readonly TestCase[],
): Promise<Required<Pick<TestCase, 'options' | 'configured'>>> {
  const { option, ...others } = stored;
  const values = parseOptions(runOptions, others);
  const { definition } = (await loadRequest(values)).system;
  const test = closestTest(stored, tests, definition);
  const current = systemOptionsOf(test?.options.option);
  // Keep a stored value only if the user set that option neither then nor today. If the system has
  // no test today, keep all stored values.
  const kept = Object.entries(systemOptionsOf(option)).filter(
    ([name]) => test === undefined || !(Object.hasOwn(current, name) || configured.includes(name)),
  );

  const merged = { ...Object.fromEntries(kept), ...current };
  const options = Object.keys(merged).length === 0 ? others : { ...others, option: merged };
  await requireConfirmedValues(
    options,
    tests.map((each) => each.options),
    'the ledger',
  );
  return { options, configured: test === undefined ? configured : Object.keys(current) };
}

/**
 * Finds the test whose settings are most similar to those of a stored run. Names cannot be
 * compared, because a test's name changes with its options.
 */
function closestTest(stored: RunOptions, tests: readonly TestCase[], system: SystemDefinition): TestCase | undefined {
  const old = systemOptionsOf(stored.option);
  const conflicts = ({ options }: TestCase): number =>
    (['workload', 'backend', 'nodes'] as const).filter(
      (name) => options[name] !== undefined && stored[name] !== undefined && `${options[name]}` !== `${stored[name]}`,
    ).length;
  const differences = ({ options }: TestCase): number => {
    const current = systemOptionsOf(options.option);
    return Object.entries(system.options ?? {}).filter(
      ([name, option]) => (current[name] ?? option.default) !== (old[name] ?? option.default),
    ).length;
  };
  return tests.toSorted((a, b) => conflicts(a) - conflicts(b) || differences(a) - differences(b))[0];
}
