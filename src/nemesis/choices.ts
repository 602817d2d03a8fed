import { unknownNameError } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import type { NemesisOptions } from './nemesis.ts';

/** Returns the choice with the given name. If there is none, throws a UsageError that lists the valid choices. */
export function choiceNamed<T extends string>(name: unknown, choices: readonly T[], what: string): T {
  const choice = choices.find((candidate) => candidate === name);
  if (choice !== undefined) return choice;
  throw unknownNameError('bad-nemesis', what, String(name), choices);
}

/**
 * Returns the values that a nemesis may use for an option: the value the user specified, or all choices if the option is unset. Throws a UsageError
 * for an unknown value.
 */
export function choicesIn<T extends string>(options: NemesisOptions, option: string, choices: readonly T[]) {
  const given = options.get(option);
  return given === undefined ? choices : [choiceNamed(given, choices, option)];
}

/** Cycles through the given choices in random order, reshuffling after each pass. */
export class Rotation<T> {
  readonly #choices: readonly T[];
  readonly #random: Random;
  #upcoming: T[] = [];

  constructor(choices: readonly T[], random: Random) {
    this.#choices = choices;
    this.#random = random;
  }

  /** Moves a choice to the front so that `next` returns it. Ignores values that are not among the choices. */
  advance(choice: T): void {
    if (!this.#choices.includes(choice)) return;
    if (this.#upcoming.length === 0) this.#upcoming = this.#random.shuffle(this.#choices);
    this.#upcoming = [choice, ...this.#upcoming.filter((other) => other !== choice)];
  }

  next(): T {
    if (this.#upcoming.length === 0) this.#upcoming = this.#random.shuffle(this.#choices);
    return this.#upcoming.shift() as T;
  }
}
