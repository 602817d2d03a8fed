// Estimates what one swarm for each mutant would find, at little more than the cost of one swarm,
// by letting mutants share runs. A mutant counts as found only if a run fails with it alone, and
// the same seed is valid without it. So sharing can delay or lose a find, but cannot invent one.

import { seededRandom } from '#dist/base/random.js';
import { overlap } from './switches.mjs';

/** How many of the runs that reach a mutant it gets for itself, before it shares them. */
const soloRuns = 2;

/** The search from one first seed. Call `examine` with each run of the swarm until `isOver`. */
export class Search {
  /** For each mutant, its finds and what its own swarm would have spent so far. */
  tallies;
  /** The seeds that fail without any mutant. */
  alarms = [];
  /** The number of shared runs whose failure no single mutant reproduced. */
  unattributed = 0;
  #workers;
  #options;
  #examined = 0;
  #spec;
  /** The runs of the current seed. */
  #runs;

  /** The options are `{ cpuS, maxEvents?, groups, keepGoing, print }`. */
  constructor(mutants, workers, options) {
    const counts = { runs: 0, reached: 0, unknown: 0, events: 0, cpuS: 0, alone: 0, diverged: 0, suspected: 0 };
    this.tallies = mutants.map((mutant) => ({ mutant, finds: [], ...counts }));
    this.#workers = workers;
    this.#options = options;
  }

  isOver() {
    return this.#open().length === 0;
  }

  /** Gives every open mutant this run. Returns the execution that had the fewest mutants on. */
  async examine(spec) {
    this.#spec = spec;
    this.#runs = [];
    const isSolo = this.#examined++ < soloRuns;
    if (isSolo) {
      await this.#simulate([]);
    }
    for (const group of isSolo ? this.#open().map((tally) => [tally]) : this.#drawGroups()) {
      await this.#examineGroup(group);
    }
    return this.#runs.toSorted((a, b) => a.on.length - b.on.length)[0];
  }

  #open() {
    const { cpuS, maxEvents = Number.POSITIVE_INFINITY, keepGoing } = this.#options;
    const hasBudget = (tally) => tally.cpuS < cpuS && tally.events < maxEvents;
    return this.tallies.filter((tally) => hasBudget(tally) && (keepGoing || !tally.finds.length));
  }

  /** Mutants that usually change the history may mask others, so they stay out of group 0. */
  #drawGroups() {
    const count = this.#options.groups;
    const groups = Array.from({ length: count }, () => []);
    let dealt = 0;
    for (const tally of seededRandom(this.#spec.seed).shuffle(this.#open())) {
      let index = 0;
      if (count > 1 && tally.diverged > 0 && tally.diverged >= tally.alone / 2) {
        // Each new combination of module-level mutants would need a new, cold process.
        index = this.#isModuleLevel(tally) ? 1 : 1 + (dealt++ % (count - 1));
      }
      while (groups[index]?.some(({ mutant }) => overlap(mutant.sites, tally.mutant.sites))) {
        index++;
      }
      groups[index] = [...(groups[index] ?? []), tally];
    }
    return groups;
  }

  #isModuleLevel({ mutant }) {
    return this.#workers.moduleLevel.includes(mutant.id);
  }

  async #examineGroup(group) {
    if (group.length === 0) {
      return;
    }
    const run = await this.#simulate(group);
    if (!isBad(run) || (await this.#simulate([])).outcome !== 'valid') {
      for (const tally of group) {
        if (tally.alone < soloRuns && reaches(run, tally.mutant.id)) {
          await this.#examineAlone(tally);
        } else {
          charge(tally, run);
        }
      }
      return;
    }

    // One failure can hide another, so the others get the run again.
    const settled = await this.#attribute(group, run);
    await this.#examineGroup(group.filter((tally) => !settled.includes(tally)));
  }

  /** Replays suspects alone until one fails. Returns those that it has replayed. */
  async #attribute(group, run) {
    const suspects = await this.#narrow(group, run);
    for (const [index, tally] of suspects.entries()) {
      if (isBad(await this.#examineAlone(tally))) {
        return suspects.slice(0, index + 1);
      }
    }

    this.unattributed++;
    for (const tally of suspects) {
      tally.suspected++;
    }
    const names = suspects.map(({ mutant }) => mutant.name).join(' ');
    const reason = run.outcome === 'failed' ? `${run.anomaly}: ${run.sentence}` : run.outcome;
    this.#options.print(`seed ${this.#spec.seed} fails only together (${reason}): ${names}`);
    return suspects;
  }

  /** Bisects a failing group for as long as a part of it fails too. */
  async #narrow(group, run) {
    const sameFinds = ({ finds }) => finds.filter(({ anomaly }) => anomaly === run.anomaly).length;
    const suspects = group
      .filter(({ mutant }) => reaches(run, mutant.id))
      .sort((a, b) => sameFinds(b) - sameFinds(a) || a.reached - b.reached);
    if (suspects.length === 0) {
      throw new Error(`seed ${this.#spec.seed} is nondeterministic: it failed once, without reaching a mutant`);
    }
    if (suspects.length <= 2) {
      return suspects;
    }

    const switchable = suspects.filter((tally) => !this.#isModuleLevel(tally));
    const likeliest = sameFinds(suspects[0]) > 0 ? suspects.slice(0, 1) : [];
    const half = suspects.length >> 1;
    const parts = [likeliest, switchable, suspects.slice(0, half), suspects.slice(half)];
    for (const part of parts.filter(({ length }) => length > 0 && length < suspects.length)) {
      const replay = await this.#simulate(part);
      if (isBad(replay)) {
        return this.#narrow(part, replay);
      }
    }
    return suspects;
  }

  /** Only this counts finds. */
  async #examineAlone(tally) {
    const control = await this.#simulate([]);
    const run = await this.#simulate([tally]);
    charge(tally, run);
    if (!isBad(run)) {
      tally.alone += Number(reaches(run, tally.mutant.id));
      tally.diverged += Number(run.historySha256 !== control.historySha256);
    }
    if (control.outcome !== 'valid') {
      return run;
    }

    const { seed, scenario } = this.#spec;
    const { mutant, events, cpuS } = tally;
    const { outcome, anomaly, sentence } = run;
    if (outcome === 'too slow') {
      this.#options.print(`stopped seed ${seed}, which is too slow with ${mutant.name}`);
    } else if (outcome === 'failed') {
      tally.finds.push({ seed, scenario, anomaly, events, cpuS });
      const cost = `${events} events, ${cpuS.toFixed(1)} CPU s`;
      this.#options.print(`found ${mutant.name} after ${cost}, seed ${seed} (${scenario}): ${anomaly}: ${sentence}`);
    }
    return run;
  }

  /** Reuses a run that differs only in switches that it never passed. */
  async #simulate(group) {
    const on = group.map(({ mutant }) => mutant.id);
    const isSame = (run) =>
      [...on, ...run.on].every((id) => on.includes(id) === run.on.includes(id) || !reaches(run, id));
    let run = this.#runs.find(isSame);
    if (run === undefined) {
      run = { ...(await this.#workers.simulate(this.#spec, on)), on };
      this.#runs.push(run);
    }

    const { seed } = this.#spec;
    if (on.length === 0 && run.outcome === 'failed' && !this.alarms.includes(seed)) {
      this.alarms.push(seed);
      this.#options.print(`ALARM: seed ${seed} fails without a mutant: ${run.anomaly}: ${run.sentence}`);
    }
    return run;
  }
}

function charge(tally, run) {
  tally.runs++;
  tally.reached += Number(reaches(run, tally.mutant.id));
  tally.unknown += Number(run.outcome === 'unknown');
  tally.events += run.events;
  tally.cpuS += run.cpuS;
}

/** A process that died may have reached anything. */
function reaches({ reached }, id) {
  return reached?.includes(id) ?? true;
}

function isBad({ outcome }) {
  return outcome === 'failed' || outcome === 'too slow';
}
