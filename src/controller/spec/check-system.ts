import { closestMatch, didYouMean, UsageError } from '../../base/errors.ts';
import { seededRandom } from '../../base/random.ts';
import { foundText, isRecord } from '../../base/value-checks.ts';
import { createNemesis, hasTargets, kindNamed, type NemesisSpec, parseNemesis } from '../../nemesis/spec.ts';
import { dependenciesOf, isProject, type SystemDefinition } from '../../system/definition.ts';
import type { Workload } from '../../workload/workload.ts';
import { workloads } from '../../workload/workloads.ts';

/** The parts of a run that decide whether a system's definition can be honoured. */
interface CheckedRun {
  readonly backend: 'docker' | 'sim';
  /** The system's module, for error messages. */
  readonly module: string;
  /** The values of the system's own options. */
  readonly options: Readonly<Record<string, string>>;
  /** All nodes, including dependencies. */
  readonly nodes: readonly string[];
  readonly workload: Workload;
}

/**
 * Throws a UsageError if a definition names a nemesis, workload or consistency model that does not exist. It checks all of them, not only
 * those of this run, so that every run of a swarm accepts or refuses the same definitions.
 */
export function checkSystem(system: SystemDefinition, run: CheckedRun): void {
  const field = (name: string, check: () => void): void => {
    try {
      check();
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      const { message, remedy } = error;
      throw new UsageError('bad-system', `${name} of ${run.module}: ${message}`, { ...(remedy && { remedy }) });
    }
  };
  const known = [...workloads, run.workload];
  field('survives', () => {
    for (const spec of system.survives ?? []) checkSurvives(parseNemesis(spec), system, run.nodes);
  });
  for (const [name, { survives = [] }] of dependenciesOf(system)) {
    field(`dependencies.${name}.survives`, () => survives.map((nemesis) => kindNamed(nemesis)));
  }
  field('clients', () => {
    const names = known.map(({ name, client = name }) => client);
    for (const name of Object.keys(system.clients)) refuseTypo(name, names);
  });
  field('promises', () => checkPromises(system.promises?.(run.options) ?? {}, known, system.clients));
  field('nodes', () => {
    if (run.backend !== 'docker' || !isProject(system.image) || system.nodes === undefined) return;
    const count = run.nodes.length - dependenciesOf(system).size;
    if (system.nodes !== count) throw bad(`it is ${system.nodes}, but ${count} services have clients`, 'Leave it out.');
  });
}

function checkSurvives(spec: NemesisSpec, system: SystemDefinition, nodes: readonly string[]): void {
  if (hasTargets(spec, nodes.length)) createNemesis(spec, { random: seededRandom(0), nodes, hosts: [nodes, []] });
  const { name, takes } = kindNamed(spec.name);
  if (takes === undefined || system.administration?.[takes] !== undefined) return;
  throw bad(`the nemesis ${name} needs administration.${takes}`, `Add that, or leave out ${name}.`);
}

function checkPromises(promised: unknown, known: readonly Workload[], clients: object): void {
  if (!isRecord(promised)) {
    throw bad(`it returned ${foundText(promised)}`, "Return models by workload, such as { set: 'eventual' }.");
  }
  for (const [name, model] of Object.entries(promised)) {
    const workload = known.find((each) => each.name === name);
    if (workload === undefined && !Object.hasOwn(clients, name)) {
      const names = known.map((each) => each.name);
      throw bad(
        `there is no workload ${name}`,
        `${didYouMean(name, names)}If it is your own, name it with --workload FILE.`,
      );
    }
    const models = workload?.promises ?? [];
    if (workload === undefined || model === undefined || models.includes(String(model))) continue;
    throw models.length === 0
      ? bad(`the workload ${name} is not checked against a consistency model`, 'Leave out this promise.')
      : bad(`the workload ${name} has no model ${model}`, `There are: ${models.join(', ')}.`);
  }
}

/** Refuses a name that is nearly that of a known workload. Any other name may belong to a user-defined workload that this run does not load. */
function refuseTypo(name: string, known: readonly string[]): void {
  const nearest = known.includes(name) ? null : closestMatch(name, known);
  if (nearest === null) return;
  throw bad(
    `there is no workload ${name}`,
    `Did you mean ${nearest}? If it is your own, name it with --workload FILE.`,
  );
}

function bad(message: string, remedy: string): UsageError {
  return new UsageError('bad-system', message, { remedy });
}
