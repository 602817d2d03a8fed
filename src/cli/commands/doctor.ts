import type { Command } from 'commander';
import { asChaosError, UsageError } from '../../base/errors.ts';
import type { DoctorCheck } from '../../cluster/containers/doctor-checks.ts';
import { cleanDocker } from '../../cluster/docker/cleanup/clean.ts';
import { dockerDoctor } from '../../cluster/docker/doctor.ts';
import { kubernetesDoctor } from '../../cluster/kubernetes/doctor.ts';
import { simulateRun } from '../../controller/simulation.ts';
import { resolveSpec } from '../../controller/spec/resolve.ts';
import { loadSystem } from '../../controller/spec/user-module.ts';
import { nemesisSpec, nodeNemesisKinds } from '../../nemesis/spec.ts';
import { exitStatus } from '../../runner/status.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { Terminal } from '../terminal.ts';

export function configure(command: Command, exit: Exit): void {
  addOptions(command, {})
    .option('--kubernetes <context/namespace>', 'check a Kubernetes namespace instead of this machine')
    .option('--system <module>', 'with --kubernetes, the system whose pods to check');
  command.action(async (args: WithJsonFlag<DoctorFlags>) => {
    const terminal = new Terminal();
    const checks = await runChecks(args, (line) => terminal.log(line));
    if (args.json) {
      terminal.printJson({ checks });
    } else {
      printChecks(terminal, checks);
    }
    exit(checks.every((check) => check.ok) ? exitStatus.valid : exitStatus.failure);
  });

  addOptions(command.command('clean'), {})
    .description('remove containers and networks left behind by earlier runs')
    .action(clean);
}

function printChecks(terminal: Terminal, checks: readonly DoctorCheck[]): void {
  for (const { ok, name, detail, remedy } of checks) {
    terminal.print(`${ok ? 'ok     ' : 'missing'}  ${name}: ${detail}`);
    if (!ok && remedy !== undefined) {
      terminal.print(`         ${remedy}`);
    }
  }
}

async function clean({ json }: WithJsonFlag<object>): Promise<void> {
  const terminal = new Terminal();
  const { removed, kept } = await cleanDocker();
  if (json) {
    return terminal.printJson({ removed, kept });
  }

  for (const { kind, name } of removed) {
    terminal.print(`removed ${kind} ${name}`);
  }
  for (const { run, reason } of kept) {
    terminal.print(`kept run ${run}: ${reason}`);
  }
  if (removed.length === 0) {
    terminal.print('nothing to remove');
  }
}

interface DoctorFlags {
  readonly kubernetes?: string;
  readonly system?: string;
}

async function runChecks({ kubernetes, system: module }: DoctorFlags, log: (line: string) => void) {
  if (kubernetes === undefined && module !== undefined) {
    throw new UsageError('bad-option', '--system requires --kubernetes', { remedy: 'Omit it.' });
  }

  const loaded = await loadSystem(module);
  const system = loaded.definition;
  if (kubernetes === undefined) {
    return [await checkSimulator(), ...(await dockerDoctor({ system, log }))];
  }
  const spec = resolveSpec({ backend: 'docker', kubernetes, system: loaded, nemeses: [] }, 1);
  return kubernetesDoctor({ target: kubernetes, system, systemOptions: spec.system.options, log });
}

/**
 * Tests the simulator with a short run that injects every kind of fault. Requires nothing but
 * Node.js.
 */
async function checkSimulator(): Promise<DoctorCheck> {
  const name = 'simulation';
  const nemeses = nodeNemesisKinds.map((kind) => nemesisSpec(kind.name, { every: 2, for: 1 }));
  const options = resolveSpec({ backend: 'sim', system: await loadSystem(), nemeses, timeLimitMs: 5000 }, 1);

  const startMs = performance.now();
  try {
    const { results, virtualNs } = await simulateRun(options);
    const durationMs = Math.round(performance.now() - startMs);
    if (results.valid === false) {
      return { name, ok: false, detail: results.summary };
    }
    return {
      name,
      ok: true,
      detail: `${Math.round(virtualNs / 1e9)} s in ${durationMs} ms, ${results.faults.length} faults`,
    };
  } catch (error) {
    return { name, ok: false, detail: asChaosError(error, name).message };
  }
}
