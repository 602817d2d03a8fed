import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { captured, linesOfCode, namesIn, pageAt, pagePaths, rowsOf } from '../support/pages.ts';
import { run, runHere, withDirectory } from './command-line.ts';

/** The help of a command, in which each option and each command has one line. */
async function helpOf(...words: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await runHere([...words, '--help']);
  expect(status, stderr).toBe(0);
  return stdout.replaceAll(/\n {6,}(?=\S)/g, ' ');
}

/** The commands of a help, with what they do. */
function commandsIn(help: string): (readonly [name: string, summary: string])[] {
  const lines = help.matchAll(/^ {2}([a-z][a-z-]*)(?: [[<][\w.|-]+[\]>])* {2,}(.*)$/gm);
  return [...lines].flatMap(([, name = '', summary = '']) => (name === 'help' ? [] : [[name, summary] as const]));
}

/** All commands, each followed by its subcommands. */
async function allCommands(): Promise<ReturnType<typeof commandsIn>> {
  const all = [];
  for (const [name, summary] of commandsIn(await helpOf())) {
    const [, subcommands = ''] = /^Commands:\n(.*?\n)(?:\n|$(?!.))/ms.exec(await helpOf(name)) ?? [];
    all.push(
      [name, summary] as const,
      ...commandsIn(subcommands).map(([sub, text]) => [`${name} ${sub}`, text] as const),
    );
  }
  return all;
}

/** The options of a help, without `--help`. */
const optionsIn = (help: string): string[] => captured(help, /^ {2}(--[a-z-]+)/gm);

it('explains every command with its options', async () => {
  const commands = commandsIn(await helpOf());
  expect(commands.map(([name]) => name)).toEqual(expect.arrayContaining(['run', 'check', 'model', 'complete']));
  for (const [name] of commands) expect(await helpOf(name)).toMatch(new RegExp(`^Usage: raft-chaos ${name} `));
});

it('completes a command line in a shell', async () => {
  const { stdout } = await run(['complete', '--', 'run', '--nem']);
  expect(stdout).toMatch(/^--nemesis\t/);
});

describe('docs/command-line.md', () => {
  const page = pageAt('docs/command-line.md');

  it('has all commands, as the program explains them', async () => {
    // These two only group their subcommands.
    const known = (await allCommands()).filter(([name]) => !['model', 'raft'].includes(name));
    const lines = known.map(([name, summary]) => `raft-chaos ${name.padEnd(18)}${summary}\n`);
    expect(page).toContain(`\`\`\`\n${lines.join('')}\`\`\`\n`);
  });

  it.each(['serve'])('has all options of %s, with their defaults', async (command) => {
    const help = await helpOf(command);
    const [, section = ''] = new RegExp(`^## ${command}\n(.*?)^## `, 'ms').exec(page) ?? [];
    const rows = rowsOf(section, '| option | default |').map(([name = '', byDefault = '']) => [
      ...namesIn(name),
      byDefault,
    ]);
    expect(rows.map(([option]) => option).sort()).toEqual(optionsIn(help).sort());
    for (const [option, byDefault] of rows) {
      const [, known] = new RegExp(`^ {2}${option} .*\\(default: "?([\\w.]+)`, 'm').exec(help) ?? [];
      if (known !== undefined) expect([option, byDefault]).toEqual([option, expect.stringMatching(`^ \`?${known}\\b`)]);
    }
  });
});

it('knows every command and option that the docs use', async () => {
  const known = new Map<string, string[]>();
  for (const [name] of await allCommands()) known.set(name, ['--help', ...optionsIn(await helpOf(...name.split(' ')))]);
  const isKnown = (line: string): boolean => {
    const [, name, words = ''] = /^(?:npx )?(?:raft-chaos|node dist\/cli\/main\.js) ([a-z-]+)([^#]*)/.exec(line) ?? [];
    if (name === undefined) return true;
    const options = known.get(`${name} ${words.split(' ')[1]}`) ?? known.get(name);
    return options !== undefined && captured(words, / (--[a-z-]+)/g).every((option) => options.includes(option));
  };
  const lines = pagePaths.flatMap((path) => [...namesIn(pageAt(path)), ...linesOfCode(pageAt(path))]);
  expect(lines.filter((line) => !isKnown(line))).toEqual([]);
});

it('tells the options of a command in the configuration from an option with the name of that command', async () => {
  await withDirectory(async (directory) => {
    const config = join(directory, 'config.json');
    writeFileSync(config, JSON.stringify({ shrink: { budget: '5s' }, runsDir: directory, seeds: 'none' }));
    const run = await runHere(['--config', config, 'run', '--backend', 'sim']);
    expect([run.status, run.stderr]).toEqual([254, expect.stringContaining('--seeds "none"')]);
    writeFileSync(config, JSON.stringify({ shrink: '10s' }));
    const shrink = await runHere(['--config', config, 'shrink', join(directory, 'none')]);
    expect([shrink.status, shrink.stderr]).toEqual([254, expect.not.stringContaining('configuration')]);
    writeFileSync(config, JSON.stringify({ replay: 1 }));
    const doctor = await runHere(['--config', config, 'doctor']);
    expect([doctor.status, doctor.stderr]).toEqual([254, expect.stringContaining('Write replay: { system: ... }')]);
  });
});
