import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { captured, linesOfCode, namesIn, pageAt, pagePaths } from '../support/pages.ts';
import { runInProcess, withDirectory } from './command-line.ts';

/** The help text of a command, unwrapped to one line per option and subcommand. */
async function helpOf(...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await runInProcess([...args, '--help-all']);
  expect(status, stderr).toBe(0);
  return stdout.replaceAll(/\n {6,}(?=\S)/g, ' ');
}

/** The commands in a help text, with their summaries. */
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

/** The options in a help text, without `--help`. */
const optionsIn = (help: string): string[] => captured(help, /^ {2}(--[a-z-]+)/gm);

it('prints help for every command', async () => {
  const commands = commandsIn(await helpOf());
  expect(commands.map(([name]) => name)).toEqual(expect.arrayContaining(['run', 'check', 'model']));
  for (const [name] of commands) {
    expect(await helpOf(name)).toMatch(new RegExp(`^Usage: raft-chaos ${name} `));
  }
});

it('supports every command and option that the docs use', async () => {
  const known = new Map<string, string[]>();
  for (const [name] of await allCommands()) {
    known.set(name, ['--help', '--help-all', ...optionsIn(await helpOf(...name.split(' ')))]);
  }
  const isKnown = (line: string): boolean => {
    const [, name, args = ''] = /^(?:npx )?(?:raft-chaos|node dist\/cli\/main\.js) (\w[a-z-]*)([^#]*)/.exec(line) ?? [];
    if (name === undefined) {
      return true;
    }
    const options = known.get(`${name} ${args.split(' ')[1]}`) ?? known.get(name);
    return options !== undefined && captured(args, / (--[a-z-]+)/g).every((option) => options.includes(option));
  };
  const lines = pagePaths.flatMap((path) => [...namesIn(pageAt(path)), ...linesOfCode(pageAt(path))]);
  expect(lines.filter((line) => !isKnown(line))).toEqual([]);
});

it('distinguishes a configuration section from an option of the same name', async () => {
  await withDirectory(async (directory) => {
    const config = join(directory, 'config.json');
    writeFileSync(config, JSON.stringify({ shrink: { budget: '5s' }, runsDir: directory, seeds: 'none' }));
    const run = await runInProcess(['--config', config, 'run', '--backend', 'sim']);
    expect([run.status, run.stderr]).toEqual([254, expect.stringContaining('--seeds "none"')]);
    writeFileSync(config, JSON.stringify({ shrink: '10s' }));
    const shrink = await runInProcess(['--config', config, 'shrink', join(directory, 'none')]);
    expect([shrink.status, shrink.stderr]).toEqual([254, expect.not.stringContaining('configuration')]);
    writeFileSync(config, JSON.stringify({ replay: 1 }));
    const doctor = await runInProcess(['--config', config, 'doctor']);
    expect([doctor.status, doctor.stderr]).toEqual([254, expect.stringContaining('Write replay: { system: ... }')]);
  });
});

it('merges --option with the configured options, and does not apply a configured workload to a history', {
  tags: 'integration',
}, async () => {
  await withDirectory(async (directory) => {
    const config = join(directory, 'config.json');
    const option = { heartbeat: '50ms', 'snapshot-every': 7 };
    writeFileSync(config, JSON.stringify({ workload: 'register:keys=3', option, runsDir: directory, timeLimit: 1 }));
    const cli = (...args: string[]) => runInProcess(['--config', config, ...args]);
    const run = await cli('run', '--backend', 'sim', '--nemesis', 'none', '--option', 'snapshot-every=100', '--json');
    const { folder } = JSON.parse(run.stdout);
    const { options } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8'));
    expect(options.system.options).toMatchObject({ heartbeat: '50ms', 'snapshot-every': '100' });
    for (const path of [folder, join(folder, 'history.jsonl')]) {
      expect((await cli('check', path)).status).toBe(0);
    }
    for (const args of [
      ['check', folder, '--workload', 'set'],
      ['replay', folder, '--workload', 'set'],
      ['replay', folder, '--nemesis', 'kill'],
      ['shrink', join(folder, 'history.jsonl'), '--system', './none.ts'],
    ]) {
      expect(await cli(...args)).toMatchObject({ status: 254, stderr: expect.stringContaining(args[2] ?? '') });
    }
  });
});
