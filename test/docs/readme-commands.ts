import { spawn } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { type CommandResult, withDirectory } from '../cli/command-line.ts';
import { pageAt, root } from '../support/pages.ts';

/** A block of shell commands in a page, and the output that the page shows for it. */
export interface Step {
  readonly script: string;
  readonly sample: string;
}

export function stepsOf(path: string): Step[] {
  const blocks = pageAt(path).matchAll(/```sh\n([^`]*)\n```(?:\n\n<!-- output: .* -->\n```text\n([^`]*))?/g);
  return [...blocks].map(([, script = '', sample = '']) => ({ script, sample }));
}

/** The README's blocks, in order. */
export const readme = stepsOf('README.md') as [main: Step, tests: Step, bug: Step, nightly: Step, install: Step];

/** How the main command begins. The test command has done the same before any test runs. */
export const preparation = 'npm install && ';

/** Runs a step, and compares its output with the sample, apart from numbers and line breaks. */
export async function runStep({ script, sample }: Step, cwd: string, extra = {}): Promise<CommandResult> {
  const child = spawn('sh', ['-ec', script], { cwd, env: { ...process.env, NO_COLOR: '1', ...extra } });
  const closed = new Promise<number | null>((resolve) => child.on('close', resolve));
  const [stdout, stderr, status] = await Promise.all([text(child.stdout), text(child.stderr), closed]);
  const masked = (output: string): string => output.replaceAll(/\d([\d,.]*\d)?/g, '0').replaceAll(/\s+/g, ' ');
  for (const entry of sample.split(/\n(?= {0,2}\S)/)) {
    expect(masked(stdout), `if the output has changed, run \`npm run pictures\`\n${stderr}`).toContain(
      masked(entry).trim(),
    );
  }
  return { status, stdout, stderr };
}

/** Runs a step in a folder that has the program of a built clone. */
export function runInClone({ script, sample }: Step, environment = {}): Promise<CommandResult> {
  return withDirectory((clone) => {
    symlinkSync(join(root, 'dist'), join(clone, 'dist'));
    return runStep({ script: script.replace(preparation, ''), sample }, clone, environment);
  });
}
