import { inspect } from 'node:util';
import { callStack, isUserCode } from '../../base/subprocess/call-stack.ts';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import { packageOf } from './call-sites.ts';
import { NotSimulatedError } from './not-simulated.ts';
import { sourceLocation } from './source-maps.ts';

/** Enough frames to get through the nested `require` calls of a framework to the user's code. */
const maxFrames = 200;
/** How much of a program's last output is searched for the reason of its exit. */
const maxOutputChars = 4000;
/** Output can explain an exit only if the program exits within this time of printing it. */
const maxExitDelayNs = 5e6;

interface RefusedProcess {
  readonly machine: Pick<HookedMachine, 'node' | 'clock' | 'log'> & Partial<Pick<HookedMachine, 'warn' | 'obstacles'>>;
  readonly isServing: boolean;
  readonly isDead: boolean;
  terminate(reason: Error): void;
}

/**
 * Tracks the *refusals* of one process: its attempts to use features that are not simulated. A
 * refusal becomes an *obstacle*, which ends the run with an error, if the program needs the
 * feature.
 *
 * Many packages try a feature and fall back to another, so a refusal during startup is an obstacle
 * only if it makes the program exit. The node is then started again with a do-nothing placeholder
 * for that feature, so that one run can find all obstacles.
 */
export class Refusals {
  readonly #process: RefusedProcess;
  readonly #project: string;
  readonly #isRestart: boolean;
  /** Each refusal, keyed by the text of the error that the program received. */
  readonly #errors = new Map<string, NotSimulatedError>();
  #lastOutput = { text: '', timeNs: 0 };

  constructor(simProcess: RefusedProcess, project: string, { isRestart }: { readonly isRestart: boolean }) {
    this.#isRestart = isRestart;
    this.#process = simProcess;
    this.#project = project;
  }

  /**
   * Returns a suffix for an error message. It names the line of the user's code that is executing,
   * and the package that this line has called, if any: ` (called by execa at src/pdf.ts:12:3)`.
   */
  callSite(): string {
    const frames = callStack(this.callSite, maxFrames).filter(isUserCode);
    const sources = frames.map((frame) => sourceLocation(frame, this.#project));
    const userIndex = sources.findIndex((source) => source !== null);

    // Without a frame in the project's own code, name the innermost package instead.
    const packageFrame = userIndex < 0 ? frames[0] : frames[userIndex - 1];
    const caller = packageOf(packageFrame ?? '');
    const location = sources[userIndex] ?? frames[0]?.replace(/.*\/node_modules\//, 'node_modules/');
    if (location === undefined) {
      return '';
    }
    return caller === undefined ? ` (called at ${location})` : ` (called by ${caller} at ${location})`;
  }

  /**
   * Whether `error` is already a known obstacle. If so, the program should get a placeholder
   * instead of the error, so that it can reach further obstacles. The obstacle is then also
   * recorded for this node.
   */
  bypasses(error: NotSimulatedError): boolean {
    const { obstacles, node } = this.#process.machine;
    if (obstacles?.has(error) !== true) {
      return false;
    }
    obstacles.add(node, error);
    return true;
  }

  /**
   * Notes a refusal that the program may survive. `text` is part of the error that the program
   * receives.
   */
  note(error: NotSimulatedError, text = error.message): void {
    this.#errors.set(text, error);
    if (error.remedy !== undefined) {
      // A suspected obstacle is shown to the user, with its remedy, only if the system fails to
      // start.
      this.#process.machine.obstacles?.suspect(error);
    }
  }

  /**
   * Handles a call that is not simulated. If the program is already serving clients, it is
   * terminated, because the resulting failures would look like bugs in the program.
   */
  report(error: NotSimulatedError): void {
    const { machine, isServing, isDead } = this.#process;
    if (isDead) {
      return;
    }
    machine.log(error.message);
    this.note(error);
    // A `fork` is fatal even during startup, because a program that forks needs the child process,
    // and is not merely testing whether the feature exists.
    if (isServing || error.apiName.endsWith('.fork')) {
      this.#process.terminate(error);
    } else if (error.remedy !== undefined) {
      machine.warn?.(`${error.message}, and the program went on without it`);
    }
  }

  onOutput(text: string): void {
    if (this.#errors.size === 0) {
      return;
    }
    const timeNs = this.#process.machine.clock.nowNs();
    this.#lastOutput = { text: this.#recentOutput().slice(-maxOutputChars) + text, timeNs };
  }

  /**
   * Returns the refusal that made the program exit with `reason`, or else `reason`. It searches for
   * the refusal's text, because programs wrap errors, or print them and call `process.exit`.
   */
  explainExit(reason: Error): Error {
    if (this.#errors.size === 0 || reason instanceof NotSimulatedError) {
      return reason;
    }

    const { exitCode } = reason as { readonly exitCode?: number };
    const { machine, isServing } = this.#process;
    // If a restart fails, the refusals in its output are not to blame, because the first start
    // survived the same ones. There must be another reason, such as a database that is down.
    if (exitCode && this.#isRestart && !isServing && machine.obstacles?.isEmpty) {
      return reason;
    }

    // An exit with a failure status has no error to inspect, so look at what the program printed.
    const evidence = exitCode ? this.#recentOutput() : inspect(reason, { depth: 10 });
    const lastMentioned = [...this.#errors.keys()].findLast((text) => evidence.includes(text));
    return lastMentioned === undefined ? reason : this.#errors.get(lastMentioned)!;
  }

  #recentOutput(): string {
    const { text, timeNs } = this.#lastOutput;
    return this.#process.machine.clock.nowNs() - timeNs <= maxExitDelayNs ? text : '';
  }
}
