import { Command, type Option } from 'commander';
import { expect, it, vi } from 'vitest';
import { anchorOf } from '../../docs/.vitepress/sections.ts';
import { runCommandLine } from '../../src/cli/program.ts';
import { captured, pageAt, rowsOf } from '../support/pages.ts';

/** The program as it would parse these arguments. It loads only the commands that they name. */
async function programFor(args: readonly string[]): Promise<Command> {
  const parse = vi.spyOn(Command.prototype, 'parseAsync').mockResolvedValue(new Command());
  try {
    await runCommandLine(args);
    return parse.mock.contexts[0] as Command;
  } finally {
    parse.mockRestore();
  }
}

const withSubcommands = (command: Command): Command[] => [command, ...command.commands.flatMap(withSubcommands)];
const nameOf = (command: Command): string =>
  command.parent?.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();
const sentence = (text: string) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

/** Help text as Markdown: flags and placeholders become code. */
const prose = (text: string) =>
  text.replaceAll(
    /`[^`]*`|(?<![\w-])--[a-z][a-z-]*(?: (?:sim|simulation|absent|value-differed|\d+)\b)?|\S*<[^>]+>[^\s,;]*/g,
    (code) => (code.startsWith('`') ? code : `\`${code}\``),
  );

function table(header: string, rows: readonly (readonly [name: string, meaning: string])[]): string[] {
  const lines = rows.map(
    (cells) => `| \`${cells[0].replaceAll('|', '\\|')}\` | ${prose(cells[1]).replaceAll('|', '\\|')} |`,
  );
  return rows.length === 0 ? [] : [[`| ${header} | meaning |`, '| --- | --- |', ...lines].join('\n')];
}

/** The paragraphs and examples that `--help` prints after the options. */
function notesOf(command: Command): string[] {
  let text = '';
  command.configureHelp({ formatHelp: () => '' });
  command
    .configureOutput({
      writeOut: (part) => {
        text += part;
      },
    })
    .outputHelp();
  const paragraphs = text
    .split(/\n\n+/)
    .map((paragraph) => paragraph.trim())
    .filter(Boolean);
  const isExamples = (paragraph: string) => paragraph.startsWith('Examples:');
  return [
    ...paragraphs.filter((paragraph) => !isExamples(paragraph)).map((note) => prose(note.replaceAll(/\s+/g, ' '))),
    ...paragraphs
      .filter(isExamples)
      .map((lines) => `\`\`\`sh${lines.replace('Examples:', '').replaceAll('\n  ', '\n')}\n\`\`\``),
  ];
}

/** For each command, the sections that already describe some of its options. */
const sharedOptions: Readonly<Record<string, readonly string[]>> = {
  run: ['options.md#run'],
  nightly: ['options.md#nightly', 'options.md#run'],
  'nightly merge': ['options.md#nightly'],
  check: ['options.md#check'],
  replay: ['options.md#replay'],
  shrink: ['options.md#shrink', 'options.md#check'],
  'model explore': ['#model-check'],
};

/** Whether the section has this option, with the same meaning and default. */
function isDescribedIn(link: string, option: Option, command: Command): boolean {
  const [file, anchor] = link.split('#');
  if (file === '') {
    const sibling = command.parent?.commands.find((other) => anchorOf(nameOf(other)) === anchor);
    return (sibling?.options ?? []).some(
      ({ flags, description }) => flags === option.flags && description === option.description,
    );
  }
  const [, section = ''] = pageAt(`docs/reference/${file}`).split(`\n## ${anchor}\n`);
  const [, meaning, value = ''] = /^(.*?)(?: \(default: (.*)\))?$/.exec(option.description) ?? [];
  return rowsOf(section, '| option |').some(
    ([flag = '', text = '', defaultValue = '']) =>
      captured(flag, /(--[a-z-]+)/g)[0] === option.long &&
      text.startsWith(` ${meaning}`) &&
      defaultValue.trim() === value,
  );
}

function optionsOf(command: Command): string[] {
  const help = command.createHelp();
  let options = help.visibleOptions(command).filter(({ long }) => long !== '--help' && long !== '--json');
  const references = (sharedOptions[nameOf(command)] ?? []).map((link) => {
    const described = options.filter((option) => isDescribedIn(link, option, command));
    options = options.filter((option) => !described.includes(option));
    const flags = described.map(({ long }) => `\`${long}\``).join(', ');
    return `See [the options of \`${link.replace(/.*#/, '').replace('-', ' ')}\`](${link}) for ${flags}.`;
  });
  const meaningOf = (option: Option) => `${help.optionDescription(option)}${option.mandatory ? ' (required)' : ''}`;
  return [
    ...references,
    ...table(
      'option',
      options.map((option) => [option.flags, meaningOf(option)]),
    ),
  ];
}

function sectionOf(command: Command): string[] {
  const help = command.createHelp();
  const hasJson = command.options.some(({ long }) => long === '--json');
  return [
    `${command.parent?.parent ? '###' : '##'} ${nameOf(command)}`,
    prose(sentence(command.description())),
    `\`\`\`\n${help.commandUsage(command)}${hasJson ? ' [--json]' : ''}\n\`\`\``,
    ...table(
      'argument',
      help.visibleArguments(command).map((argument) => [argument.name(), help.argumentDescription(argument)]),
    ),
    ...optionsOf(command),
    ...notesOf(command),
  ];
}

it('docs/reference/command-line.md is generated from the commands (update it with `vitest -u`)', async () => {
  const names = (await programFor([])).commands.map((command) => command.name());
  const program = await programFor(names);
  const commands = program.commands.flatMap(withSubcommands);
  const page = [
    '# Command line',
    '<!-- Generated by test/docs/command-line-page.test.ts. -->',
    'Every command of `raft-chaos`, as its `--help` describes it. Results go to standard output, and everything else to standard error. With `--json`, a command prints exactly one JSON document, even if it fails. [Configuration and results](configuration.md) has the exit statuses.',
    commands.map((command) => `[\`${nameOf(command)}\`](#${anchorOf(nameOf(command))})`).join(' · '),
    'These options come before the command:',
    ...optionsOf(program),
    ...commands.flatMap(sectionOf),
  ];
  await expect(`${page.join('\n\n')}\n`).toMatchFileSnapshot('../../docs/reference/command-line.md');
});
