import { present } from '../../base/assert.ts';
import { mixBits } from '../../base/mix-bits.ts';
import { addToList } from '../../base/multimap.ts';
import { seededRandom } from '../../base/random.ts';

/**
 * The two seeds used to draw a run's options: `faults` for the node count and the faults, and
 * `others` for everything else.
 */
export interface OptionSeeds {
  readonly faults: number;
  readonly others: number;
}

/**
 * The swarm looks for rare pairs of states as well as rare single states, but records pairs only
 * for runs that reach at most this many states. In a Node.js program, every executed code block
 * counts as a state, so a run reaches hundreds of states and would produce too many pairs.
 */
const maxStatesForPairs = 40;

/**
 * Steers a swarm toward rare states by choosing each run's options. Reaching a rare state once is
 * often not enough to trigger a bug, so options that reached one are reused:
 * - Half of the runs get new random options.
 * - A quarter reuse all options of an earlier run that reached a rare state.
 * - A quarter reuse only such a run's node count and faults, with a new load and new timeouts.
 */
export class CoverageGuide {
  /**
   * For each state, and each pair of states, lists the runs that reached it. A run is represented
   * by the seeds from which its options were drawn.
   */
  readonly #seedsByState = new Map<string, OptionSeeds[]>();

  /**
   * Chooses the seeds for a run's options: either the run's own seed, or the seeds of an earlier
   * run that reached a rare state.
   */
  chooseSeeds(seed: number): OptionSeeds {
    // A stream's first draw follows the low bits of its seed. Unmixed, only seeds of one parity
    // would get new options, and so only half of the options.
    const random = seededRandom(mixBits(seed) >>> 0).fork('steering');
    if (this.#seedsByState.size === 0 || random.integer(1, 2) === 1) {
      return { faults: seed, others: seed };
    }

    // Favour rare states: a state reached by half as many runs is chosen twice as often.
    const states = [...this.#seedsByState.values()].map((candidates) => ({
      candidates,
      weight: 1 / candidates.length,
    }));
    let remaining = random.fraction() * states.reduce((sum, { weight }) => sum + weight, 0);
    const chosen = states.find(({ weight }) => {
      remaining -= weight;
      return remaining < 0;
    });

    const seeds = random.pick(present(chosen ?? states[0], 'no state is covered yet').candidates);
    return random.integer(1, 2) === 1 ? seeds : { faults: seeds.faults, others: seed };
  }

  /** Notes the states that a run with these options has reached. */
  recordCoverage(seeds: OptionSeeds, states: readonly string[]): void {
    for (const [index, state] of states.entries()) {
      addToList(this.#seedsByState, state, seeds);
      if (states.length > maxStatesForPairs) {
        continue;
      }
      for (const other of states.slice(index + 1)) {
        addToList(this.#seedsByState, `${state}; ${other}`, seeds);
      }
    }
  }
}
