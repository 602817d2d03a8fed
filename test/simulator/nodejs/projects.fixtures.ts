import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { runSimulated } from '../../support/sim-programs.ts';

export type Files = Readonly<Record<string, string>>;

export async function simulate(folder: string, program: string, environment: Files = {}): Promise<string[]> {
  const lines = await runSimulated({ n1: join(folder, program) }, { environment });
  return lines.map((line) => line.replace(/^\S+ n1: /, ''));
}

export function runOnNode(cwd: string, program: string, env: Files = {}): string[] {
  return execFileSync(process.execPath, [program], { cwd, env, encoding: 'utf8' }).trimEnd().split('\n');
}
export const tsconfig = (compilerOptions: object, rest = {}): string => JSON.stringify({ compilerOptions, ...rest });
