// Decides whether a shell command is a *probe*: a command such as `git --version`, which only
// inspects the machine. (This is unrelated to node/probe.) A simulation runs no child processes. It
// lets a probe fail as if the program were missing, whereas any other command ends the run
// (child-process.ts).

import { basename } from 'node:path';

/** Commands that only ask about the machine, its programs or the checkout. */
const probePatterns = [
  /^\S+ (--?version|-[vV]|version|--?help)$/,
  /^(which|whereis|where|type|command -v|uname|arch|getconf|ldd|lsb_release|sw_vers|ioreg|lscpu|nproc)( |$)/,
  /^(whoami|id|locale|tput|ulimit|uptime|free|df|ps|sysctl -n)( |$)/,
  /^hostname( -\S+)*$/,
  /^cat( \/(etc|proc|sys|var\/lib\/dbus)\/\S+)+$/,
  /^git (-C \S+ |--no-pager )*(rev-parse|rev-list|describe|log|show -s|status|branch --show-current|remote (-v|get-url))( |$)/,
  /^git config( --(global|local|get))* [\w.]+$/,
  /^(npm|pnpm|yarn) (config get|root|prefix|ls|list)( |$)/,
];

/** Commands that only trim the output of an earlier one, or give a default for it. */
const filterPattern = /^(true|:|echo|head|tail|grep|cut|tr|wc)( |$)/;

/**
 * Returns the first program in a command line that may do real work, or undefined if the line only
 * probes. `optional` lists the programs that the system says it can do without. They count as
 * probes.
 *
 * The decision rests on the command, not on whether the caller handles its failure. A service may
 * just log that its migration or its mailer has failed, and go on, so a handled failure does not
 * show that the command was unimportant.
 */
export function findWorkingProgram(line: string, optional: readonly string[]): string | undefined {
  // Drop a leading `sh -c`, harmless redirections and quotes, and split at the shell's operators.
  const commands = line
    .replace(/^\S*\b(ba)?sh -c /, '')
    .replace(/\d?> ?(&\d|\/dev\/null)|["']/g, '')
    .split(/[|&;()`\n]/)
    .filter((command) => command.trim() !== '');

  for (const [index, command] of commands.entries()) {
    const [path = '', ...args] = command.trim().split(/\s+/);
    const program = basename(path);
    const text = [program, ...args].join(' ');
    const patterns = index === 0 ? probePatterns : [...probePatterns, filterPattern];
    const isProbe = !text.includes('>') && patterns.some((pattern) => pattern.test(text));
    if (!isProbe && !optional.includes(program)) {
      return program;
    }
  }
  return undefined;
}
