// @module-tag slow

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { Program } from '../../../src/simulator/nodejs/program.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';

/**
 * Small programs that run on Node itself and in a simulation, and must print the same output. Each
 * exported function is one. Those of most files run one after the other in one real process, but
 * some need a separate process.
 */
const folder = join(import.meta.dirname, 'programs');
const sharedProcessFiles = [
  'child-process.mjs',
  'context.mjs',
  'http.mjs',
  'modules.mjs',
  'net.mjs',
  'timers.mjs',
  'tls.mjs',
  'web.mjs',
];
const isolatedFiles = ['process.mjs'];

/** Programs whose lines differ, and why. */
const knownDifferences: Readonly<Record<string, string>> = {
  passesMessages: 'Messages between ports come from real threads, so `MessageChannel` is refused.',
};

function exportedNames(file: string): string[] {
  const source = readFileSync(join(folder, file), 'utf8');
  return [...source.matchAll(/^export (?:async )?function (\w+)/gm)].map(([, name = '']) => name);
}

/** The lines that each part of a program has printed. Order is only guaranteed within a part. */
type LinesByPart = Readonly<Record<string, readonly string[]>>;

function linesByPart(output: string): LinesByPart {
  const lines = new Map<string, string[]>();
  for (const [, part = '', fields = ''] of output.matchAll(/^> (.*?): (.*)/gm)) {
    lines.getOrInsertComputed(part, () => []).push(fields);
  }
  return Object.fromEntries(lines);
}

/**
 * Runs programs in a real process. Resolves to the output of each, and to the status of the
 * process.
 */
function runOnNode(file: string, names: readonly string[]): Promise<{ outputs: string[]; status: number }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [join(folder, 'run.mjs'), file, ...names], { timeout: 60_000 }, (error, output) => {
      resolve({ outputs: output.split(/^# .*\n/m).slice(1), status: typeof error?.code === 'number' ? error.code : 0 });
    });
  });
}

async function runSimulated(file: string, name: string): Promise<{ output: string; status: number | undefined }> {
  // Small writes are not split on a real host either.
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
    ...{ file: join(folder, 'run.mjs'), arguments: [file, name], environment: {}, start: 1, exitsWhenIdle: true },
  });
  void program.run();
  await world.clock.run(60e9);
  return { output: lines.join('\n'), status: program.process.isDead ? (program.process.exitCode ?? 0) : undefined };
}

// A real process may be late on a busy machine.
const retry = 2;

it.each(sharedProcessFiles)('simulated machines run %s as Node does', { retry }, async (file) => {
  const names = exportedNames(file);
  const { outputs, status } = await runOnNode(file, names);
  expect(status).toBe(0);
  for (const [index, name] of names.entries()) {
    const { output } = await runSimulated(file, name);
    const isSame = isDeepStrictEqual(linesByPart(output), linesByPart(outputs[index] ?? ''));
    if (name in knownDifferences) {
      expect(isSame, `${name} differs no more`).toBe(false);
    } else {
      expect(linesByPart(output), name).toEqual(linesByPart(outputs[index] ?? ''));
    }
  }
});

describe.each(isolatedFiles)('simulated machines run %s as Node does', (file) => {
  it.each(exportedNames(file))('%s', { retry }, async (name) => {
    const real = await runOnNode(file, [name]);
    const simulated = await runSimulated(file, name);
    expect(linesByPart(simulated.output)).toEqual(linesByPart(real.outputs[0] ?? ''));
    expect(simulated.status).toBe(real.status);
  });
});

it('restores the real timers after a simulation', async () => {
  const startMs = Date.now();
  await new Promise((resolve) => setTimeout(resolve, 20));
  await new Promise((resolve) => setImmediate(resolve));
  expect(Date.now() - startMs).toBeGreaterThanOrEqual(19);
});
