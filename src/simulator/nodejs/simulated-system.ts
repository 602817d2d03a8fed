import { constants } from 'node:os';
import type { Clock } from '../../base/ports/clock.ts';
import type { RequestClient } from '../../base/ports/network.ts';
import { httpRequestClient } from '../../base/real/request-client.ts';
import { defaultExportOf } from '../../base/value-checks.ts';
import { askedDefinition } from '../../system/asked-definition.ts';
import { defaultReadyTimeoutMs } from '../../system/define-system.ts';
import {
  dependenciesOf,
  programOf,
  type SimulatedClients,
  type SimulatedMachine,
  type SystemDefinition,
} from '../../system/definition.ts';
import { programEnvironment, programFolder } from '../../system/program.ts';
import type { HostedProcess } from './hosted-process.ts';
import { Program } from './program.ts';
import { provideFiles, requireSimulatedEnvironment } from './program-settings.ts';

/** The module that defines a system. Each simulation loads the system's clients from it. */
export interface SystemModule {
  readonly file: string;
  /** This package's modules, keyed by the specifiers that the system's module uses to import them. */
  readonly ownModules: ReadonlyMap<string, unknown>;
}

/**
 * Prepares a system for simulation. Its nodes run on simulated machines, and the functions in its definition, such as its clients, run in virtual
 * time.
 *
 * `module` is the file that exports the definition. Each machine loads its own copy of that file and calls the functions in the copy. If `module` is
 * null, all machines share the functions in `definition`.
 */
export function simulatedSystem(definition: SystemDefinition, module: SystemModule | null): SystemDefinition {
  const simulated = (node: string | null): NonNullable<SystemDefinition['simulate']> => {
    const system = node === null ? definition : programOf(definition, node);
    const { program } = system;
    return (machine) =>
      program === undefined ? startFunction(system, module, machine) : startProgram(system, program, machine);
  };
  const dependencies = [...dependenciesOf(definition)].map(
    ([name, dependency]) => [name, { ...dependency, simulate: simulated(name) }] as const,
  );
  return {
    ...definition,
    simulate: simulated(null),
    simulateClients: (machine, clock) => startClients(definition, module, machine, clock),
    ...(dependencies.length > 0 && { dependencies: Object.fromEntries(dependencies) }),
  };
}

/**
 * Starts a system's program on a simulated machine. Resolves once the program is listening on the system's port, and rejects if that takes too long.
 */
async function startProgram(system: SystemDefinition, file: string, machine: SimulatedMachine): Promise<void> {
  const { node: name, cluster, start } = machine;
  const node = { name, host: name };
  const environment = programEnvironment(system, node, cluster);
  requireSimulatedEnvironment(name, environment);
  provideFiles(machine.files, askedDefinition(system, 'files', node, cluster) ?? {}, programFolder(file));
  const program = new Program(machine, {
    ...{ file, start, environment, arguments: askedDefinition(system, 'command', node, cluster) ?? [] },
    endsWhenIdle: true,
  });
  // A program that handles `SIGTERM` is responsible for exiting. Any other program is terminated immediately.
  const terminated = (end: () => void): void => {
    if (!program.process.emit('SIGTERM', 'SIGTERM', constants.signals.SIGTERM)) end();
  };
  machine.onTerminate(() => machine.clock.promise((resolve) => terminated(() => resolve(null))));
  const serves = program.serves(system.port, system.ready?.nodeTimeoutMs ?? defaultReadyTimeoutMs);
  void program.run();
  await serves;
}

/** Calls a system's or dependency's `simulate` function. Each node gets its own copy of the module, as if it were a separate program. */
async function startFunction(
  definition: SystemDefinition,
  module: SystemModule | null,
  machine: SimulatedMachine,
): Promise<void> {
  // If the system interprets its own traces (`observer.traces`), do not add socket traffic to the trace. The system's trace reader understands only
  // the records that its `simulate` function writes.
  const ofProgram =
    definition.observer?.traces === undefined ? machine : Object.create(machine, { trace: { value: null } });
  const { program, own } = await loadedOn(ofProgram, definition, module);
  await enterer(program.process, machine.clock)(() => programOf(own, machine.node).simulate?.(machine));
}

/** Loads a system's module inside a simulated machine. */
async function loadedOn(machine: SimulatedMachine, definition: SystemDefinition, module: SystemModule | null) {
  const file = module?.file ?? process.argv[1] ?? process.cwd();
  const given = module?.ownModules;
  const { start } = machine;
  const program = new Program(machine, { file, start, arguments: [], environment: null, ...(given && { given }) });
  const own = module === null ? definition : (defaultExportOf(await program.run()) as SystemDefinition);
  return { program, own };
}

async function startClients(
  definition: SystemDefinition,
  module: SystemModule | null,
  machine: SimulatedMachine,
  clock: Clock,
): Promise<SimulatedClients> {
  const { program, own } = await loadedOn(machine, definition, module);
  return {
    system: { ...definition, ...functionsOf(own, enterer(program.process, clock)) },
    http: definition.program === undefined ? null : httpClient(program, clock),
  };
}

/**
 * Calls a function inside a simulated process and resolves to its result. The promise settles in a separate event, outside that process. Otherwise
 * the awaiting harness code would be treated as part of the process, and would get virtual time and timers where it expects real ones.
 */
type Enter = <Value>(call: () => Value | Promise<Value>) => Promise<Value>;

function enterer(process: HostedProcess, clock: Clock): Enter {
  return <Value>(call: () => Value | Promise<Value>) =>
    clock.promise<Value>((resolve, reject) => {
      process.later(0, () => {
        // The async wrapper turns a synchronous throw from `call` into a rejection.
        void (async () => call())().then(
          (value) => clock.soon(() => resolve(value)),
          (error: unknown) => clock.soon(() => reject(error)),
        );
      });
    });
}

/** Wraps a definition's asynchronous functions with `enter`, so that they run inside a simulated process. */
function functionsOf(system: SystemDefinition, enter: Enter): Partial<SystemDefinition> {
  const { ready, administration, status, version, clients } = system;
  const dependencies = [...dependenciesOf(system)].map(
    ([name, dependency]) =>
      [name, { ...dependency, ...(dependency.ready && { ready: enteredMethods(dependency.ready, enter) }) }] as const,
  );
  const opened = Object.entries(clients).flatMap(([workload, open]) => {
    if (open === undefined) return [];
    const openEntered: typeof open = async (...given) => enteredMethods(await enter(() => open(...given)), enter);
    return [[workload, openEntered]];
  });
  return {
    clients: Object.fromEntries(opened),
    ...(dependencies.length > 0 && { dependencies: Object.fromEntries(dependencies) }),
    ...(ready && { ready: enteredMethods(ready, enter) }),
    ...(administration && { administration: enteredMethods(administration, enter) }),
    ...enteredMethods({ ...(status && { status }), ...(version && { version }) }, enter),
  };
}

/** Wraps an object's methods with `enter`, so that they run inside a simulated process. */
function enteredMethods<Methods extends object>(methods: Methods, enter: Enter): Methods {
  return new Proxy(methods, {
    get: (target, name) => {
      const value = Reflect.get(target, name) as unknown;
      if (typeof value !== 'function') return value;
      return (...given: readonly unknown[]) => enter(() => Reflect.apply(value, target, given));
    },
  });
}

/** Sends HTTP requests from a simulated process. */
function httpClient(program: Program, clock: Clock): RequestClient {
  const client = httpRequestClient(clock, program.builtin('http') as object);
  return {
    call: (address, request, timeoutMs, done) => {
      const answered: typeof done = (outcome) => clock.soon(() => done(outcome));
      program.process.later(0, () => client.call(address, request, timeoutMs, answered));
    },
    close: () => void program.process.later(0, () => client.close()),
  };
}
