import type { Command } from 'commander';
import { exitStatus } from '../../api/status.ts';
import { asChaosError } from '../../base/errors.ts';
import { listType, parseOption } from '../../base/options.ts';
import { cleanDocker } from '../../cluster/docker/cleanup/clean.ts';
import { type DoctorCheck, dockerDoctor } from '../../cluster/docker/doctor.ts';
import { simulateRun } from '../../controller/simulation.ts';
import { resolveSpec } from '../../controller/spec/resolve.ts';
import { loadSystem } from '../../controller/spec/user-module.ts';
import { nemesisSpec, nodeNemesisKinds } from '../../nemesis/spec.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { Terminal } from '../terminal.ts';

export function configure(command: Command, exit: Exit): void {
  addOptions(command, {}).action(async (args: { json?: boolean }) => {
    const terminal = new Terminal();
    const checks = [
      await checkSimulator(),
      ...(await dockerDoctor({ system: (await loadSystem()).definition, log: (line) => terminal.log(line) })),
    ];
    if (args.json) terminal.printJson({ checks });
    else {
      for (const { ok, name, detail, remedy } of checks) {
        terminal.print(`${ok ? 'ok     ' : 'missing'}  ${name}: ${detail}`);
        if (!ok && remedy !== undefined) terminal.print(`         ${remedy}`);
      }
    }
    exit(checks.every((check) => check.ok) ? exitStatus.valid : exitStatus.failure);
  });
  addOptions(command.command('clean'), {})
    .description('remove containers and networks left behind by earlier runs')
    .option('--engines <list>', 'the Docker engines to clean, as in `run --engines` (default: DOCKER_HOST)')
    .option('--all', 'also clean up runs that are still in progress')
    .action(async ({ engines = '', all = false, json }: WithJsonFlag<{ engines?: string; all?: boolean }>) => {
      const terminal = new Terminal();
      const hosts = parseOption('--engines', listType, engines);
      const { removed, kept, engineErrors } = await cleanDocker({ all, engines: hosts });
      if (json) terminal.printJson({ removed, kept, engineErrors });
      else {
        for (const { kind, name } of removed) terminal.print(`removed ${kind} ${name}`);
        for (const { run, reason } of kept) terminal.print(`kept run ${run}: ${reason}`);
        for (const error of engineErrors) terminal.print(`cleanup failed: ${error}`);
        if (removed.length === 0) terminal.print('nothing to remove');
      }
      exit(engineErrors.length === 0 ? exitStatus.valid : exitStatus.failure);
    });
}

/** Tests the simulator with a short run that injects every kind of fault. Requires nothing but Node.js. */
async function checkSimulator(): Promise<DoctorCheck> {
  const name = 'simulation';
  const nemeses = nodeNemesisKinds.map((kind) => nemesisSpec(kind.name, { every: 2, for: 1 }));
  const options = resolveSpec({ backend: 'sim', system: await loadSystem(), nemeses, timeLimitMs: 5000 }, 1);
  const startMs = performance.now();
  try {
    const { results, virtualNs } = await simulateRun(options);
    const durationMs = Math.round(performance.now() - startMs);
    if (results.valid === false) return { name, ok: false, detail: results.summary };
    return {
      name,
      ok: true,
      detail: `${Math.round(virtualNs / 1e9)} s in ${durationMs} ms, ${results.faults.length} faults`,
    };
  } catch (error) {
    return { name, ok: false, detail: asChaosError(error, name).message };
  }
}
