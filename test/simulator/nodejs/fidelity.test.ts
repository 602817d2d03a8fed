import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import { entryOf } from '../../../src/base/multimap.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { Program } from '../../../src/simulator/nodejs/program.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';

/**
 * Small programs that run on Node itself and in a simulation, and must say the same. Each exported function is one. Those of most files run one
 * after the other in one real process, but some need a process to themselves.
 */
const folder = join(import.meta.dirname, 'programs');
const shared = ['context.mjs', 'http.mjs', 'modules.mjs', 'net.mjs', 'timers.mjs', 'web.mjs'];
const alone = ['process.mjs'];

/** Programs whose lines differ, and why. */
const known: Readonly<Record<string, string>> = {
  passesMessages: 'Messages between ports come from real threads, so `MessageChannel` is refused.',
};

function namesIn(file: string): string[] {
  const source = readFileSync(join(folder, file), 'utf8');
  return [...source.matchAll(/^export (?:async )?function (\w+)/gm)].map(([, name = '']) => name);
}

/** The lines that each part of a program has said. Only those of one part have a certain order in reality. */
type Said = Readonly<Record<string, readonly string[]>>;

function saidIn(output: string): Said {
  const said = new Map<string, string[]>();
  for (const [, part = '', words = ''] of output.matchAll(/^> (.*?): (.*)/gm))
    entryOf(said, part, () => []).push(words);
  return Object.fromEntries(said);
}

/** Runs programs in a real process. Resolves to the output of each, and to the status of the process. */
function runReally(file: string, names: readonly string[]): Promise<{ outputs: string[]; status: number }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [join(folder, 'run.mjs'), file, ...names], { timeout: 60_000 }, (error, output) => {
      resolve({ outputs: output.split(/^# .*\n/m).slice(1), status: typeof error?.code === 'number' ? error.code : 0 });
    });
  });
}

async function runSimulated(file: string, name: string): Promise<{ output: string; status: number | undefined }> {
  // Small pieces arrive whole on a real host too.
  const world = memoryWorld(1, { network: { splitOneIn: 0 } });
  const host = world.host('n1');
  const lines: string[] = [];
  const machine = {
    ...{ node: 'n1', cluster: { nodes: [{ name: 'n1', host: 'n1' }], dependencies: [] }, random: seededRandom(1) },
    ...host.start(),
    log: (line: string) => void lines.push(line),
    exit: () => host.crash(),
  };
  const program = new Program(machine, {
    ...{ file: join(folder, 'run.mjs'), arguments: [file, name], environment: {}, start: 1, endsWhenIdle: true },
  });
  void program.run();
  await world.clock.run(60e9);
  return { output: lines.join('\n'), status: program.process.isDead ? (program.process.exitCode ?? 0) : undefined };
}

// A real process may be late on a busy machine.
const retry = 2;

it.each(shared)('simulated machines run %s as Node does', { retry }, async (file) => {
  const names = namesIn(file);
  const { outputs, status } = await runReally(file, names);
  expect(status).toBe(0);
  for (const [place, name] of names.entries()) {
    const { output } = await runSimulated(file, name);
    const isSame = isDeepStrictEqual(saidIn(output), saidIn(outputs[place] ?? ''));
    if (name in known) expect(isSame, `${name} differs no more`).toBe(false);
    else expect(saidIn(output), name).toEqual(saidIn(outputs[place] ?? ''));
  }
});

describe.each(alone)('simulated machines run %s as Node does', (file) => {
  it.each(namesIn(file))('%s', { retry }, async (name) => {
    const real = await runReally(file, [name]);
    const simulated = await runSimulated(file, name);
    expect(saidIn(simulated.output)).toEqual(saidIn(real.outputs[0] ?? ''));
    expect(simulated.status).toBe(real.status);
  });
});

it('the real world has its own timers again after a simulation', async () => {
  const begunMs = Date.now();
  await new Promise((resolve) => setTimeout(resolve, 20));
  await new Promise((resolve) => setImmediate(resolve));
  expect(Date.now() - begunMs).toBeGreaterThanOrEqual(19);
});
