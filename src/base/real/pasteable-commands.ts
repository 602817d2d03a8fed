// Messages and stored runs spell commands as `raft-chaos run ...`, for a POSIX shell. But only a
// global installation puts that name on PATH, so commands are adapted when they are printed.

import { realpathSync } from 'node:fs';
import { delimiter, extname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { shellQuote, shellSplit } from '../escape.ts';

/** Matches a command after a colon or in backticks. */
const commandPattern =
  /(?<=`|: +)raft-chaos (?:run|nightly|check|replay|shrink|report|inspect|serve|model|list|init|doctor)\b(?:'[^'\n]*'|\\'|[^`'\n])*/g;

/** Rewrites the commands in a message so that they work in the shell that started this process. */
export function withPasteableCommands(message: string): string {
  if (!message.includes('raft-chaos ')) {
    return message;
  }
  return message.replace(commandPattern, (command) => pasteable(command));
}

/** The same for a text that is one command. Any other text stays as it is. */
export function pasteable(command: string): string {
  const adapted = command.replace(/^raft-chaos(?= )/, launcher);
  return process.platform === 'win32' ? adapted.replace(/(?:'[^']*'|\\')+/g, requoteForWindows) : adapted;
}

/** Returns the command that starts this installation of raft-chaos from the current folder. */
function launcher(): string {
  const program = fileURLToPath(new URL(`../../cli/main${extname(import.meta.url)}`, import.meta.url));

  // Use the bare name if PATH leads to this installation. Skip `node_modules/.bin`, which a package
  // manager adds to the PATH of this process, but not to that of the user's shell.
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((folder) => !folder.endsWith('.bin'));
  if (folders.map((folder) => tryRealpath(join(folder, 'raft-chaos'))).find(Boolean) === program) {
    return 'raft-chaos';
  }
  // With Plug'n'Play, only Yarn can resolve the dependencies.
  if (process.versions['pnp'] !== undefined) {
    return 'yarn raft-chaos';
  }
  // Pasted in another folder, plain npx would download whatever the registry has by that name.
  if (tryRealpath('node_modules/raft-chaos/dist/cli/main.js') === program) {
    return 'npx --no-install raft-chaos';
  }
  const path = relative(process.cwd(), program);
  return `node ${shellQuote((path.startsWith('..') ? program : path).replaceAll(sep, '/'))}`;
}

function tryRealpath(path: string): string | null {
  try {
    return realpathSync(path);
  } catch {
    return null;
  }
}

/**
 * Converts a POSIX-quoted word for Windows. Double quotes work in cmd, PowerShell and Git Bash. If
 * one of these shells would expand a character inside them, the word gets PowerShell's single
 * quotes instead. PowerShell treats typographic quotes as quotes too.
 */
function requoteForWindows(quoted: string): string {
  const [word = ''] = shellSplit(quoted);
  return /["“-„$%!`]|\\$/.test(word) ? `'${word.replace(/['‘-‛]/g, '$&$&')}'` : `"${word}"`;
}
