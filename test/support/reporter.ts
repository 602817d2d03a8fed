import type { RunnerTask, RunnerTestFile, RunnerTestSuite } from 'vitest';
import {
  DefaultReporter,
  type TestCase,
  type TestModule,
  type TestModuleState,
  type TestSpecification,
} from 'vitest/node';
import { type Tier, tierOf } from './tiers.ts';

/** Prints the progress, the failures and the totals of one tier. */
export class TierReporter extends DefaultReporter {
  readonly #tier: Tier;
  #totalFiles = 0;
  #finishedFiles = 0;

  constructor(tier: Tier) {
    super({ silent: 'passed-only' });
    this.#tier = tier;
  }

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    super.onTestRunStart(specifications);
    this.#totalFiles = specifications.length;
    this.#finishedFiles = 0;
  }

  protected override printTestModule(module: TestModule): void {
    // The other tiers take long enough that their logs should show which file hangs.
    if (module.state() === 'failed' || this.#tier !== 'quick') {
      super.printTestModule(module);
    }

    // A terminal shows vitest's live summary instead.
    this.#finishedFiles++;
    if (!this.isTTY && this.#finishedFiles % 25 === 0) {
      this.log(` ${this.#finishedFiles} of ${this.#totalFiles} test files done`);
    }
  }

  protected override printTestCase(state: TestModuleState, test: TestCase): void {
    if (test.result().state === 'failed') {
      super.printTestCase(state, test);
    }
  }

  /** Vitest would count the other tiers as skipped, which hides the tests that really were. */
  override reportTestSummary(files: RunnerTestFile[], errors: unknown[], leakCount: number): void {
    super.reportTestSummary(
      files.map((file) => this.#withoutOtherTiers(file)),
      errors,
      leakCount,
    );
  }

  #withoutOtherTiers<Suite extends RunnerTestSuite>(suite: Suite): Suite {
    const tasks = suite.tasks
      .filter((task) => task.type === 'suite' || tierOf(task.tags ?? []) === this.#tier)
      .map((task): RunnerTask => (task.type === 'suite' ? this.#withoutOtherTiers(task) : task));
    return { ...suite, tasks };
  }
}
