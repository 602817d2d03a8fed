// Starts a system's nodes, dependencies and clients on simulated machines. A node is either a
// `program`, which is an ordinary Node.js entry file, or a `simulate` function in the definition.
// Both run inside a simulated process, whose timers, sockets and files are virtual. The harness
// runs outside, so its calls to the definition's functions go through `RunInProcess`.
//
// A `HookedMachine` is a `SimulatedMachine` plus the simulator's internal hooks, such as tracing.
// Its `incarnation` counts how often its node has been started.

import { constants } from 'node:os';
import type { Clock } from '../../base/ports/clock.ts';
import type { ApiRequest, RequestClient } from '../../base/ports/network.ts';
import { httpRequestClient } from '../../base/real/request-client.ts';
import { defaultExportOf } from '../../base/value-checks.ts';
import { defaultReadyTimeoutMs } from '../../system/define-system.ts';
import type { Dependency, SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf, programOf } from '../../system/dependencies.ts';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import { assertHooked } from '../../system/machine-hooks.ts';
import { resolveNodeField } from '../../system/node-config.ts';
import { simulatedTraceKey } from '../../system/probe-protocol.ts';
import { prepareProgram, programEnvironment, programFolder } from '../../system/program.ts';
import { probeFile, withPreload, withRaftLibrary } from '../../system/raft-library.ts';
import type { SimulatedClients, SimulatedSystem } from '../../system/simulated-clients.ts';
import type { SimulatedMachine } from '../../system/simulated-machine.ts';
import { isOutsideHost } from '../../system/stubs.ts';
import { runInRealTime } from '../databases/real-time.ts';
import { isCurrentProcess } from './current.ts';
import { Program } from './program.ts';
import { provideFiles, validateEnvironment } from './program-settings.ts';
import type { SimProcess } from './sim-process.ts';
import { prepareStub } from './stub.ts';

/** The module that defines a system. Each simulation loads the system's clients from it. */
export interface SystemModule {
  readonly file: string;
  /**
   * This package's modules, keyed by the specifiers that the system's module uses to import them.
   */
  readonly harnessModules: ReadonlyMap<string, unknown>;
}

/**
 * Prepares a system for simulation. Its nodes run on simulated machines, and the functions in its
 * definition, such as its clients, run in virtual time.
 *
 * `module` is the file that exports the definition. Each machine loads its own copy of that file
 * and calls the functions in the copy. If `module` is null, all machines share the functions in
 * `definition`.
 */
export function simulatedSystem(definition: SystemDefinition, module: SystemModule | null): SimulatedSystem {
  return {
    ...definition,
    simulate: (machine) => start(definition, module, machine),
    simulateClients: (...args) => startClients(definition, module, ...args),
    ...mapDependencies(definition, (dependency, name) => ({
      ...dependency,
      simulate: dependencyStarter(definition, module, name),
    })),
  };
}

/** Returns the function that starts a dependency, after its `prepare` step if it has one. */
function dependencyStarter(
  definition: SystemDefinition,
  module: SystemModule | null,
  name: string,
): (machine: SimulatedMachine) => Promise<void> {
  const system = programOf(definition, name);
  if (dependenciesOf(definition).get(name)?.prepare === undefined) {
    return (machine) => start(system, module, machine);
  }
  return async (machine) => {
    assertHooked(machine);
    const prepared = await runInRealTime(machine, () => prepareProgram(definition, name, machine.cluster));
    // No module is passed, because a fresh copy of it would lack what `prepare` has returned.
    return start(prepared, null, machine);
  };
}

/** Returns the field `dependencies` with each one changed, or no field if the system has none. */
function mapDependencies(
  system: SystemDefinition,
  change: (dependency: Dependency, name: string) => Dependency,
): Pick<SystemDefinition, 'dependencies'> {
  const changed = [...dependenciesOf(system)].map(([name, dependency]) => [name, change(dependency, name)] as const);
  return changed.length === 0 ? {} : { dependencies: Object.fromEntries(changed) };
}

function start(system: SystemDefinition, module: SystemModule | null, machine: SimulatedMachine): Promise<void> {
  assertHooked(machine);
  const { program } = system;
  return program === undefined ? startFunction(system, module, machine) : startProgram(system, program, machine);
}

function isJoining({ node, cluster }: SimulatedMachine): boolean {
  return cluster.nodes.some(({ name, joins }) => name === node && joins);
}

/** How long a dependency without a TCP port must stay up to count as started, in milliseconds. */
const portlessStartMs = 500;

/**
 * Starts a system's program on a simulated machine. Resolves once the program is listening on the
 * system's port, and rejects if that takes too long.
 */
async function startProgram(system: ReturnType<typeof programOf>, file: string, machine: HookedMachine): Promise<void> {
  const { node: name, cluster, incarnation } = machine;
  const joins = isJoining(machine);
  const node = { name, host: name, ...(joins && { joins }) };
  const environment = programEnvironment(system, node, cluster);
  validateEnvironment(machine, environment);
  provideFiles(machine, resolveNodeField(system, 'files', node, cluster) ?? {}, programFolder(file));

  // A stub is a program that stands in for an outside host, such as a payment API.
  const stub = isOutsideHost(name) ? prepareStub(machine, system.port) : null;
  const program = new Program(stub?.machine ?? programMachineOf(system, machine), {
    file,
    start: incarnation,
    environment: system.raftLibrary === undefined ? environment : withPreload(environment, probeFile),
    arguments: resolveNodeField(system, 'command', node, cluster) ?? [],
    exitsWhenIdle: true,
    allowed: system,
  });

  // A program on the Raft library preloads the probe (node/probe), which writes its trace here.
  if (system.raftLibrary !== undefined) {
    Object.assign(program.builtin('process') as object, { [simulatedTraceKey]: machine.probeTrace });
  }
  forwardSigterm(machine, program);

  const timeoutMs = system.ready?.nodeTimeoutMs ?? defaultReadyTimeoutMs;
  // Only a dependency with a readiness check of its own may do without a port.
  const isSystemNode = cluster.nodes.some((each) => each.name === name);
  const mustListen = isSystemNode || system.ready?.node === undefined;
  const started = mustListen
    ? program.waitForPort(system.port, timeoutMs)
    : program.waitForUptime(Math.min(portlessStartMs, timeoutMs));
  void program.run();
  await started.catch((error: { readonly exitCode?: number }) => {
    const isCompletedCronJob = system.intervalMs !== undefined && error.exitCode === 0;
    if (!isCompletedCronJob) {
      throw error;
    }
  });

  if (stub !== null) {
    const runInProcess = createProcessRunner(program.process, machine.clock);
    await runInProcess(() => stub.startProxy(program));
  }
}

/**
 * Returns the machine on which to run a program. If the system writes its own traces, the
 * simulator's traffic trace is turned off, because nothing would read it. Only `outputTrace`
 * remains, which records the line of code that printed each line of output.
 */
function programMachineOf({ observer }: SystemDefinition, machine: HookedMachine): HookedMachine {
  const isObserved = observer?.traceFile?.when?.(machine.cluster.options) ?? true;
  const hasOwnTraces = isObserved && (observer?.traces ?? observer?.traceFile) !== undefined;
  return hasOwnTraces
    ? Object.create(machine, { trace: { value: null }, outputTrace: { value: machine.trace } })
    : machine;
}

/**
 * Delivers `SIGTERM` to the program. If the program has a listener, it is responsible for exiting.
 * Otherwise it ends immediately.
 */
function forwardSigterm(machine: HookedMachine, program: Program): void {
  machine.onTerminate(() =>
    machine.clock.promise((resolve) => {
      const isHandled = program.process.emit('SIGTERM', 'SIGTERM', constants.signals.SIGTERM);
      if (!isHandled) {
        resolve(null);
      }
    }),
  );
}

/**
 * Calls a system's or dependency's `simulate` function. Each node gets its own copy of the module,
 * as if it were a separate program.
 */
async function startFunction(
  definition: SystemDefinition,
  module: SystemModule | null,
  machine: HookedMachine,
): Promise<void> {
  const { program, loadedSystem } = await loadSystemModule(programMachineOf(definition, machine), definition, module);
  const runInProcess = createProcessRunner(program.process, machine.clock);
  await runInProcess(() => programOf(loadedSystem, machine.node).simulate?.(machine));
}

/** Creates the simulated process of a system's module, without running it. */
function programFor(machine: HookedMachine, definition: SystemDefinition, module: SystemModule | null): Program {
  // Without a module no file is run, but the process still needs a path to derive its folder from.
  const file = module?.file ?? process.argv[1] ?? process.cwd();
  const providedModules = module?.harnessModules;
  const { incarnation } = machine;
  return new Program(machine, {
    file,
    start: incarnation,
    arguments: [],
    environment: null,
    providedModules,
    allowed: definition,
  });
}

/** Loads a system's module inside a simulated machine. */
async function loadSystemModule(machine: HookedMachine, definition: SystemDefinition, module: SystemModule | null) {
  const program = programFor(machine, definition, module);
  const loadedSystem =
    module === null ? definition : withRaftLibrary(defaultExportOf(await program.run()) as SystemDefinition);
  return { program, loadedSystem };
}

async function startClients(
  definition: SystemDefinition,
  module: SystemModule | null,
  machine: HookedMachine,
  clock: Clock,
  staysConnected: (request: ApiRequest) => boolean,
): Promise<SimulatedClients> {
  const { program, loadedSystem } = await loadSystemModule(machine, definition, module);
  // `addMember` runs in this copy of the module, so only this copy knows a replacement's id.
  const { command, environment, files } = loadedSystem;
  const joining = {
    ...definition,
    ...(command && { command }),
    ...(environment && { environment }),
    ...(files && { files }),
  };
  return {
    system: {
      ...bindSystemFunctions(loadedSystem, createProcessRunner(program.process, clock)),
      simulate: (node) => start(isJoining(node) ? joining : definition, module, node),
    },
    http: definition.program === undefined ? null : createHttpClient(program, clock, staysConnected),
    httpFrom: (other) => createHttpClient(programFor(other, definition, null), clock, () => false),
    callerClock: () => (isCurrentProcess(program.process) ? machine.clock : clock),
  };
}

/**
 * Calls a function inside a simulated process and resolves to its result. The promise settles in a
 * separate event, outside that process. Otherwise the awaiting harness code would be treated as
 * part of the process, and would get virtual time and timers where it expects real ones.
 */
type RunInProcess = <Value>(call: () => Value | Promise<Value>) => Promise<Value>;

function createProcessRunner(process: SimProcess, clock: Clock): RunInProcess {
  return <Value>(call: () => Value | Promise<Value>) =>
    clock.promise<Value>((resolve, reject) => {
      process.schedule(0, () => {
        // The async wrapper turns a synchronous throw from `call` into a rejection.
        void (async () => call())().then(
          (value) => clock.soon(() => resolve(value)),
          (error: unknown) => clock.soon(() => reject(error)),
        );
      });
    });
}

/**
 * Wraps a system definition's functions, such as `status` and `clients`, so that they execute
 * inside a simulated process.
 */
function bindSystemFunctions(system: SystemDefinition, run: RunInProcess): Partial<SystemDefinition> {
  const { ready, actions, status, version, clients, finalChecks } = system;
  const bindReady = (dependency: Dependency): Dependency =>
    dependency.ready ? { ...dependency, ready: bindMethods(dependency.ready, run) } : dependency;
  const clientFactories = Object.entries(clients).flatMap(([workload, open]) => {
    if (open === undefined) {
      return [];
    }
    const boundOpen: typeof open = async (...args) => bindMethods(await run(() => open(...args)), run);
    return [[workload, boundOpen]];
  });

  const bound = {
    clients: Object.fromEntries(clientFactories),
    ...mapDependencies(system, bindReady),
    ready: ready && bindMethods(ready, run),
    finalChecks: finalChecks && bindMethods(finalChecks, run),
    actions: actions && bindMethods(actions, run),
    status: status && bindStatus(status, run),
    ...bindMethods({ version }, run),
  };
  // Omit undefined fields, because the result is spread over the definition and would overwrite its
  // values.
  return Object.fromEntries(Object.entries(bound).filter(([, value]) => value !== undefined));
}

/**
 * Runs `status` inside the simulated process, and likewise any function in its result, such as the
 * one that computes a hash of the node's data.
 */
function bindStatus(status: NonNullable<SystemDefinition['status']>, run: RunInProcess): typeof status {
  return (...args) => run(async () => bindMethods({ ...(await status(...args)) }, run));
}

/** Returns a proxy for an object whose methods execute inside a simulated process. */
function bindMethods<Methods extends object>(methods: Methods, run: RunInProcess): Methods {
  return new Proxy(methods, {
    get: (target, name) => {
      const value = Reflect.get(target, name) as unknown;
      if (typeof value !== 'function') {
        return value;
      }
      return (...args: readonly unknown[]) => run(() => Reflect.apply(value, target, args));
    },
  });
}

/** Sends HTTP requests from a simulated process. */
function createHttpClient(
  program: Program,
  clock: Clock,
  staysConnected: (request: ApiRequest) => boolean,
): RequestClient {
  const client = httpRequestClient(clock, program.builtin('http') as object, staysConnected);
  return {
    call: (...args) => void program.process.schedule(0, () => client.call(...args)),
    close: () => void program.process.schedule(0, () => client.close()),
  };
}
