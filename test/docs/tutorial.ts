import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { withDirectory, writeFiles } from '../cli/command-line.ts';
import { pageAt, root } from '../support/pages.ts';

/**
 * The code blocks of a tutorial. A page may have only these:
 *
 * - A file, after a paragraph that ends with its name and a colon. It must be TypeScript, which is
 *   type-checked, or be named by another block.
 * - `diff`, after such a paragraph: it replaces the `-` lines of that file with the `+` lines.
 * - `sh`: commands that must succeed.
 * - `text`, after `sh`: lines of its output, in which numbers may differ and `…` stands for
 *   anything. If it begins with INVALID, the exit status must be 1.
 * - `ts` without a name: fields of a system definition, which are type-checked.
 */
interface Tutorial {
  readonly files: Record<string, string>;
  readonly steps: (Commands | Edit)[];
}

interface Commands {
  readonly script: string;
  output?: string;
}

interface Edit {
  readonly file: string;
  readonly diff: string;
}

export function parseTutorial(page: string): Tutorial {
  const { files, steps }: Tutorial = { files: {}, steps: [] };
  const blocks = [...page.matchAll(/(?:`([\w./-]+\.\w+)`:\n\n)?^```(.*)\n([\s\S]*?)^```$/gm)];
  if (page.match(/^[ >]*(```|~~~)/gm)?.length !== 2 * blocks.length) {
    throw new Error('a code block is not recognized');
  }
  for (const [index, [block, file, language, code = '']] of blocks.entries()) {
    const previous = steps.at(-1);
    const isUsed = (path: string) =>
      path.endsWith('.ts') ||
      blocks.some((other, otherIndex) => otherIndex !== index && other[3]?.includes(path.replace(/\/.*/, '')));
    if (language === 'sh') {
      steps.push({ script: code });
    } else if (language === 'text' && previous && 'script' in previous && !previous.output) {
      previous.output = code;
    } else if (language === 'diff' && file) {
      steps.push({ file, diff: code });
    } else if (file && !(file in files) && isUsed(file)) {
      files[file] = code;
    } else if (language === 'ts' && !file) {
      files[`fields-${index}.ts`] = `({\n${code}}) satisfies ${definitionFields};\n`;
    } else {
      throw new Error(`this block is neither run nor type-checked:\n${block}`);
    }
  }
  return { files, steps };
}

const definitionFields = "Partial<import('raft-chaos').SystemDefinition>";

export function tutorialAt(name: string): Tutorial {
  return parseTutorial(pageAt(`docs/tutorials/${name}.md`));
}

/** How a test departs from its page. */
interface Departures {
  readonly environment?: Readonly<Record<string, string>>;
  /** Replacements in the commands. Each must apply. */
  readonly substitutions?: Readonly<Record<string, string>>;
}

/**
 * Does what a reader does, in an empty folder: saves the files, installs the packed package, and
 * follows the steps in order.
 */
export async function followTutorial(name: string, { environment, substitutions }: Departures = {}): Promise<void> {
  const { files, steps } = tutorialAt(name);
  await withDirectory(async (downloads) => {
    await run({ script: `npm pack --ignore-scripts --silent --pack-destination '${downloads}'` }, root);
    const replacements = Object.entries({ '/path/to': downloads, ...substitutions });
    const scripts = steps.map((step) => ('script' in step ? step.script : '')).join('');
    for (const [original] of replacements) {
      expect(scripts).toContain(original);
    }

    const project = join(downloads, 'project');
    mkdirSync(project);
    writeFiles(project, files);
    for (const step of steps) {
      if ('diff' in step) {
        edit(step, project);
      } else {
        const script = replacements.reduce((text, [from, to]) => text.replaceAll(from, to), step.script);
        await run({ ...step, script }, project, environment);
      }
    }
    const modules = Object.keys(files).filter((file) => file.endsWith('.ts'));
    if (modules.length > 0) {
      await run({ script: `${typeCheck} ${modules.join(' ')}` }, project);
    }
  });
}

const typeCheck = `node '${root}/node_modules/typescript-native/bin/tsc' --noEmit --strict --skipLibCheck --module preserve \
  --typeRoots '${root}/node_modules/@types' --types node`;

function edit({ file, diff }: Edit, project: string): void {
  const before = diff.replaceAll(/^\+.*\n|^[ -]/gm, '');
  const after = diff.replaceAll(/^-.*\n|^[ +]/gm, '');
  const parts = readFileSync(join(project, file), 'utf8').split(before);
  expect(parts, `${file} must have these lines once:\n${before}`).toHaveLength(2);
  writeFiles(project, { [file]: parts.join(after) });
}

const npmSettings = { npm_config_prefer_offline: 'true', npm_config_audit: 'false', npm_config_fund: 'false' };

async function run({ script, output = '' }: Commands, cwd: string, environment = {}): Promise<void> {
  const commands = script.replaceAll('\\\n', '').trim().split('\n').join(' && ');
  const env = { ...process.env, ...npmSettings, NO_COLOR: '1', ...environment };
  const shell = spawn('sh', ['-c', commands], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
  let printed = '';
  for (const stream of [shell.stdout, shell.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => (printed += text));
  }
  const [status] = await once(shell, 'close');
  expect(status, `${commands}\n${printed}`).toBe(output.startsWith('INVALID') ? 1 : 0);
  expect(missingFrom(printed, output), printed).toEqual([]);
}

/**
 * The quoted parts that the output does not have in this order, apart from numbers and line breaks.
 */
export function missingFrom(printed: string, quoted: string): string[] {
  const normalize = (text: string) => text.replaceAll(/\d+([.,]\d+)*/g, '0').replaceAll(/\s+/g, ' ');
  let rest = normalize(printed);
  return quoted.split(/…|\n/).filter((part) => {
    const index = rest.indexOf(normalize(part).trim());
    if (index >= 0) {
      rest = rest.slice(index + normalize(part).trim().length);
    }
    return index < 0;
  });
}
