// Helpers that parse a nemesis's options, such as `target=leader`, and choose among their values.

import { UsageError, unknownNameError } from '../base/errors.ts';
import { formatPairs } from '../base/options.ts';
import type { Random } from '../base/random.ts';
import type { NemesisOptions, NemesisSpec } from './nemesis.ts';

/** The help text of `case=` for the nemeses that run hard cases: partition, kill and pause. */
export const caseOption = {
  case: 'the hard case to play, or several joined by +; selects --scenario hard-cases, and excludes other options',
};

export function formatNemesis({ name, options }: NemesisSpec): string {
  return [name, ...formatPairs(options)].join(':');
}

/** Throws a UsageError if the nemesis `isUnfit` for its run. `problem` continues its name. */
export function refuseIf(spec: NemesisSpec, isUnfit: boolean, problem: string): void {
  if (isUnfit) {
    throw new UsageError('bad-nemesis', `nemesis ${formatNemesis(spec)} ${problem}`, {
      remedy: 'Change the options or the system to meet this requirement, or remove this nemesis from --nemesis.',
    });
  }
}

/**
 * Returns the choice with the given name. If there is none, throws a UsageError that lists the
 * valid choices.
 */
export function parseChoice<T extends string>(name: unknown, choices: readonly T[], option: string): T {
  const choice = choices.find((candidate) => candidate === name);
  if (choice !== undefined) {
    return choice;
  }
  throw unknownNameError('bad-nemesis', option, String(name), choices);
}

/**
 * Returns the values that a nemesis may use for an option: the value the user specified, or
 * `defaults` if the option is unset. Throws a UsageError for an unknown value.
 */
export function allowedChoices<T extends string>(
  options: NemesisOptions,
  option: string,
  choices: readonly T[],
  defaults = choices,
) {
  const value = options[option];
  return value === undefined ? defaults : [parseChoice(value, choices, option)];
}

/**
 * Parses a numeric nemesis option. Throws a UsageError unless the value is a number between `min`
 * and `max`, inclusive.
 */
export function parseNumberOption(nemesis: string, option: string, text: string, min: number, max: number): number {
  const value = text.trim() === '' ? Number.NaN : Number(text);
  if (value >= min && value <= max) {
    return value;
  }
  throw new UsageError('bad-nemesis', `nemesis ${nemesis}: ${option}=${text} is not a number from ${min} to ${max}`, {
    remedy: 'See `raft-chaos list nemeses`.',
  });
}

/**
 * For swarms: fixes an option to one of its choices in half of the runs, and omits it otherwise.
 */
export function randomChoiceOption(random: Random, option: string, choices: readonly string[]): NemesisOptions {
  return random.integer(1, 2) === 1 ? {} : { [option]: random.pick(choices) };
}

/** Cycles through the given choices in random order, reshuffling after each pass. */
export class ShuffledCycle<T> {
  readonly #choices: readonly T[];
  readonly #random: Random;
  #upcoming: T[] = [];

  constructor(choices: readonly T[], random: Random) {
    this.#choices = choices;
    this.#random = random;
  }

  /**
   * Moves a choice to the front so that `next` returns it. Ignores values that are not among the
   * choices.
   */
  moveToFront(choice: T): void {
    if (!this.#choices.includes(choice)) {
      return;
    }
    if (this.#upcoming.length === 0) {
      this.#upcoming = this.#random.shuffle(this.#choices);
    }
    this.#upcoming = [choice, ...this.#upcoming.filter((other) => other !== choice)];
  }

  next(): T {
    if (this.#upcoming.length === 0) {
      this.#upcoming = this.#random.shuffle(this.#choices);
    }
    return this.#upcoming.shift()!;
  }
}
