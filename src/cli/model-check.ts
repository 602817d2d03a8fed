import { asChaosError, UsageError } from '../base/errors.ts';
import type { Interrupt } from '../base/interrupt.ts';
import { checkOutput, writeOutput } from '../base/real/folder-files.ts';
import { searchInParallel } from '../model/parallel/search-in-parallel.ts';
import { outcomeOf, type SearchProgress, type SearchResult } from '../model/search.ts';
import { sequenceDiagram } from '../model/sequence-diagram.ts';
import { exitStatus, mergeStatuses, statusOfError } from '../runner/status.ts';
import {
  type ModelArguments,
  resolveModel,
  resolveSearch,
  type SearchArguments,
  type SearchSettings,
} from './model-options.ts';
import { type CheckReport, reportJson, reportLines, vacuityWarnings } from './model-report.ts';
import { Terminal, withInterrupt } from './terminal.ts';

/**
 * The default depth limit for a search of the Raft model. Another Raft implementation,
 * raft-lite, has a model checker with the same limit, so the results can be compared.
 */
const defaultRaftDepth = 10;

export type CheckArguments = ModelArguments & SearchArguments & { readonly diagram?: string; readonly json?: boolean };

/** Executes `raft-chaos model check`: searches, prints the result, and returns the exit status. */
export async function checkModel(args: CheckArguments): Promise<number> {
  const terminal = new Terminal();
  const { model, source } = await resolveModel(args);
  if (args.diagram !== undefined && model.lifelines === undefined) {
    throw new UsageError('bad-option', `--diagram: the model ${args.model} has no actors to draw`);
  }
  if (args.diagram !== undefined) {
    checkWritable(args.diagram);
  }
  const settings = resolveSearch(args, args.model === undefined ? defaultRaftDepth : null);

  const startedMs = Date.now();
  const elapsedSeconds = (): number => (Date.now() - startedMs) / 1000;
  const { depth, workers } = settings;
  const result = await withInterrupt(terminal, (interrupt) => {
    interrupt.onForce(() => process.exit(exitStatus.unknown));
    return searchInParallel(model, source, {
      depth: depth ?? undefined,
      workers,
      progress: progressLogger(terminal, elapsedSeconds),
      stop: createStopCheck(settings, elapsedSeconds, interrupt),
    });
  });

  const seconds = elapsedSeconds();
  const report = { model, result, settings, seconds };
  if (args.json) {
    terminal.printJson(reportJson(report));
  } else {
    for (const line of reportLines(report)) {
      terminal.print(line);
    }
  }
  for (const line of vacuityWarnings(report)) {
    terminal.logText(line);
  }

  const diagramStatuses = args.diagram === undefined ? [] : [drawDiagram(terminal, report, args.diagram)];
  return mergeStatuses([statusOfSearch(result), ...diagramStatuses]);
}

/**
 * Returns the exit status for a model-checking search: `invalid` if a property has a counterexample
 * (`violated`) or a required example does not exist (`never`), and `unknown` if the search was cut
 * short with a property still undecided (`open`). Otherwise it is `valid`. Reaching the requested
 * depth does not count as being cut short.
 */
function statusOfSearch(result: SearchResult<unknown, unknown>): number {
  const outcomes = result.findings.map((finding) => outcomeOf(result, finding));
  if (outcomes.includes('violated') || outcomes.includes('never')) {
    return exitStatus.invalid;
  }
  const isComplete = result.stopReason === null || result.stopReason === 'depth';
  return isComplete || !outcomes.includes('open') ? exitStatus.valid : exitStatus.unknown;
}

/** Logs the progress at most once per second. */
function progressLogger(terminal: Terminal, elapsedSeconds: () => number): (progress: SearchProgress) => void {
  let lastLogSeconds = 0;
  return ({ states, unique, depth }) => {
    if (elapsedSeconds() - lastLogSeconds < 1) {
      return;
    }
    lastLogSeconds = elapsedSeconds();
    terminal.log(`Checking. states=${states}, unique=${unique}, depth=${depth}, sec=${Math.round(lastLogSeconds)}`);
  };
}

function createStopCheck({ timeMs, memoryBytes }: SearchSettings, elapsedSeconds: () => number, interrupt: Interrupt) {
  return () => {
    if (interrupt.requested) {
      return 'interrupt';
    }
    if (timeMs !== null && elapsedSeconds() * 1000 > timeMs) {
      return 'time';
    }
    // `rss` covers the whole process, including all threads and the models themselves.
    return process.memoryUsage.rss() > memoryBytes ? 'memory' : null;
  };
}

/**
 * Throws if the diagram file is not writable. Called up front, because the search may take hours.
 */
function checkWritable(file: string): void {
  try {
    checkOutput(file);
  } catch (thrown) {
    throw asChaosError(thrown, `diagram ${file}`);
  }
}

/**
 * Writes a sequence diagram of the counterexample to a file, or else of an example: a path to a
 * state that satisfies a `sometimes` property. Returns an exit status that says only whether
 * writing failed; the caller merges it with that of the search.
 */
function drawDiagram(terminal: Terminal, { model, result }: CheckReport, file: string): number {
  const withPath = result.findings.filter(({ path }) => path !== null);
  const finding = withPath.find(({ property }) => property.expectation !== 'sometimes') ?? withPath.at(-1);
  if (finding === undefined || finding.path === null) {
    terminal.log('no diagram written: no example or counterexample was found');
    return exitStatus.valid;
  }

  const title = `${finding.property.name}: ${finding.property.expectation === 'sometimes' ? 'example' : 'counterexample'}`;
  try {
    writeOutput(file, [sequenceDiagram(model, finding.path, title)]);
  } catch (thrown) {
    const error = asChaosError(thrown, `diagram ${file}`);
    terminal.printError(error);
    return statusOfError(error);
  }
  terminal.log(`wrote the diagram for ${finding.property.name} to ${file}`);
  return exitStatus.valid;
}
