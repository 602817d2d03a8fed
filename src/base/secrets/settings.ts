// Finds the secrets among settings that reach a node as text: in its command, in the files that it
// is given, and in `.env` files.

import { parseEnv } from 'node:util';
import { namesCredential } from './names.ts';
import { noteCredentials, noteSecret, noteSettings } from './secrets.ts';

/** Notes the credentials in a command, and the values of flags such as `--token`. */
export function noteCommand(words: readonly string[]): void {
  const command = words.join(' ');
  noteCredentials(command);
  noteAssignments(command.matchAll(/(?<=^|\s)--?([\w.-]+)[= ](?!-)["']?([^\s"']+)/g));
}

/**
 * Notes the credentials in a file that a node is given, and the values of lines such as `token: …`.
 */
export function noteFile(path: string, text: string): void {
  noteCredentials(text);
  noteAssignments(text.matchAll(/^[ \t]*"?([\w.-]+)"?[ \t]*[=: ][ \t]*["']?([^\s"',;]+)/gm));
  if (isEnvFile(path)) {
    noteEnvFile(text);
  }
}

function noteAssignments(matches: Iterable<RegExpExecArray>): void {
  for (const [, name = '', value = ''] of matches) {
    if (namesCredential(name)) {
      noteSettings({ [name]: value });
    }
  }
}

/** Whether a file is named like `.env`, `.env.local` or `production.env`. */
function isEnvFile(path: string): boolean {
  return /(?:^|[/\\])\.env(?:\.[^/\\]*)?$|\.env$/.test(path);
}

/** People keep their secrets in these files, so a value that looks random counts under any name. */
export function noteEnvFile(text: string): void {
  const settings = parseEnv(text);
  noteSettings(settings);
  for (const value of Object.values(settings)) {
    if (value !== undefined && /^(?=.*\d)(?=.*[a-z])(?!\/)[\w+/=-]{16,}$/i.test(value)) {
      noteSecret(value);
    }
  }
}

/**
 * Notes the secrets of a container that the user has configured. Docker may report an empty `Env`
 * or `Cmd` as null, or omit it.
 */
export function noteContainer({ Env, Cmd }: Record<'Env' | 'Cmd', readonly string[] | null | undefined>): void {
  noteSettings(Object.fromEntries((Env ?? []).map((assignment) => assignment.split(/=(.*)/s))));
  noteCommand(Cmd ?? []);
}
