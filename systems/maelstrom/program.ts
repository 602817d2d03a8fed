import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, posix, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ImageSource, UsageError } from 'raft-chaos';
import { debianJava, javaReleaseOf } from './java.ts';

type Options = Readonly<Record<string, string>>;

/**
 * The Debian packages of the interpreters that a script may name. The base image has Node.js, Perl
 * and the shells.
 */
const interpreters: Readonly<Record<string, readonly string[]>> = {
  python3: ['python3'],
  ruby: ['ruby'],
  java: ['default-jre-headless'],
  node: [],
  perl: [],
  bash: [],
  sh: [],
};

/**
 * Names that are not copied with a script: hidden files, caches, and the results of runs, which
 * would change the image each time.
 */
const skipped = /^(\..*|runs|store|venv|__pycache__)$/;

/**
 * The command that starts the program in its container. Throws a UsageError if the program cannot
 * run there.
 */
export function commandOf(options: Options): readonly string[] {
  const { file, launcher, folder = dirname(file) } = inspect(options);
  return [...launcher, posix.join('/app', ...relative(folder, file).split(sep))];
}

export function imageOf(options: Options): ImageSource {
  const { file, launcher, folder } = inspect(options);
  const [interpreter = ''] = launcher;
  const isNeeded = (name: string) => !skipped.test(name) && (name !== 'node_modules' || interpreter === 'node');
  const siblings = folder === undefined ? [] : readdirSync(folder).filter(isNeeded);
  const root = folder ?? dirname(file);
  const copied = [file, ...siblings.map((name) => join(root, name))].filter(existsSync).filter(hasFiles);
  const context = {
    bridge: fileURLToPath(new URL('bridge', import.meta.url)),
    ...Object.fromEntries(copied.map((path) => [posix.join('app', ...relative(root, path).split(sep)), path])),
  };
  const { packages = '' } = options;
  const java = file.endsWith('.jar') ? requiredJava(file) : 0;
  if (java > debianJava) {
    const files = Object.fromEntries(Object.entries(context).map(([path, source]) => [`/${path}`, source]));
    const install = `apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${packages}`;
    return { conda: [`openjdk>=${java}`], files, run: packages === '' ? [] : [install] };
  }
  return {
    dockerfile: fileURLToPath(new URL('Dockerfile', import.meta.url)),
    context,
    buildArgs: { PACKAGES: [...(interpreters[interpreter] ?? []), packages].join(' ').trim() },
  };
}

/** 0 if the jar cannot be read. Java may know better, and says what is wrong otherwise. */
function requiredJava(jar: string): number {
  try {
    return javaReleaseOf(jar);
  } catch {
    return 0;
  }
}

/** Docker cannot copy a folder that has no files. */
function hasFiles(path: string): boolean {
  return (
    !statSync(path).isDirectory() ||
    readdirSync(path, { recursive: true, withFileTypes: true }).some((entry) => !entry.isDirectory())
  );
}

/**
 * Finds the program's file, the words that precede it in its command, and the folder to copy with
 * it, if any.
 */
function inspect({ program = '', folder = '', packages = '' }: Options) {
  const refusal = (problem: string, remedy: string) =>
    new UsageError('bad-option', `--option program=${program}: ${problem}`, { remedy });
  if (program === '') {
    throw refusal('no program is given', 'Name your node: --option program=./my-node.');
  }
  const file = resolve(program);
  const stats = statSync(file, { throwIfNoEntry: false });
  if (!stats?.isFile()) {
    throw refusal(`there is no file ${file}`, 'The path is relative to the working directory.');
  }
  if (folder !== '' && !file.startsWith(resolve(folder) + sep)) {
    throw refusal(`it is not in the folder ${folder}`, 'Correct --option folder.');
  }
  const chosen = folder === '' ? undefined : resolve(folder);
  if (file.endsWith('.jar')) {
    return { file, launcher: ['java', '-jar'], folder: chosen };
  }
  if (process.platform !== 'win32' && (stats.mode & 0o100) === 0) {
    throw refusal('it is not executable', `Run chmod +x ${program}.`);
  }
  const head = readFileSync(file).toString('latin1', 0, 256);
  if (head.startsWith('\x7fELF')) {
    return { file, launcher: [], folder: chosen };
  }
  if (!head.startsWith('#!')) {
    throw refusal(
      'it is neither a Linux binary, nor a jar, nor a script that starts with #!',
      'Nodes run in Linux containers: compile for Linux, as with GOOS=linux.',
    );
  }
  // The interpreter is found by its name, because its path on this machine need not exist in the
  // container.
  const line = head.replace(/^#!\s*(\S*\/env\s+(-S\s+)?)?/, '').replace(/\s*\n.*/s, '');
  const [path = '', ...flags] = line.split(/\s+/);
  const interpreter = basename(path).replace(/^python[\d.]*$/, 'python3');
  if (!Object.hasOwn(interpreters, interpreter) && packages === '') {
    throw refusal(
      `the image does not have its interpreter, ${interpreter}`,
      'Name the Debian package that has it: --option packages=NAME.',
    );
  }
  return { file, launcher: [interpreter, ...flags], folder: chosen ?? dirname(file) };
}
