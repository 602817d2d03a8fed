// Installs an image's programs on this machine rather than inside the image, because only this
// machine has the user's mirrors, certificates and caches.

import { type ExecFileOptions, execFile } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ChaosError } from '../../../base/errors.ts';
import { type HostProgram, hostPrograms } from '../../../base/real/host-programs.ts';

export interface Installer {
  /** A progress message. */
  readonly activity: string;
  /**
   * The Dockerfile lines that copy the folder `installed` into the image, and list its packages in
   * a label.
   */
  readonly lines: readonly string[];
  /** Installs the programs into the subfolder `installed` of an empty folder. */
  readonly install: (folder: string) => Promise<void>;
}

interface Tool {
  readonly command: HostProgram;
  readonly remedy: string;
}

const micromamba: Tool = {
  command: 'micromamba',
  remedy: 'Check the package names and versions: `micromamba search -c conda-forge NAME` lists them.',
};

const go: Tool = {
  command: 'go',
  remedy: 'Check the package and its version: `go list -m -versions MODULE` lists them.',
};

/** The install prefix in the image. This path is embedded in the installed files. */
const condaFolder = '/opt/conda';

/** conda's names for Docker's architectures, where they differ. */
const condaArchitectures: Readonly<Record<string, string>> = { amd64: '64', arm64: 'aarch64' };

/**
 * The glibc version of the default base image. Without it, micromamba would use this machine's
 * version, and this machine may have no glibc.
 */
const glibcVersion = '2.36';

export function condaInstaller(packages: readonly string[], architecture: string): Installer {
  const platform = `linux-${condaArchitectures[architecture] ?? architecture}`;
  return {
    activity: `installing ${packages.join(', ')} for ${platform} from conda-forge`,
    lines: [
      `LABEL raft-chaos.packages=${JSON.stringify(packages.join(' '))}`,
      `COPY installed ${condaFolder}`,
      `ENV PATH=${condaFolder}/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
    ],
    install: (folder) => {
      const location = ['--prefix', join(folder, 'installed'), '--relocate-prefix', condaFolder];
      // `--no-pyc` is needed because compiling Python modules would run the image's Python on this
      // machine.
      const source = ['--channel', 'conda-forge', '--platform', platform, '--no-pyc'];
      const env = { CONDA_OVERRIDE_GLIBC: glibcVersion, ...process.env, CONDA_SUBDIR: platform };
      return runTool(micromamba, ['create', '--yes', '--quiet', ...location, ...source, ...packages], { env });
    },
  };
}

/** `target` is `PACKAGE@VERSION`. */
export function goInstaller(target: string, architecture: string): Installer {
  return {
    activity: `compiling ${target}, which may take minutes`,
    lines: [`LABEL raft-chaos.packages=${JSON.stringify(target)}`, 'COPY installed /usr/local/bin'],
    install: async (folder) => {
      // `go install` refuses modules with `replace` directives, such as etcd. Go ignores these
      // directives in dependencies, so build the package as a dependency of an empty module.
      const options = {
        cwd: folder,
        env: { ...process.env, GOOS: 'linux', GOARCH: architecture, CGO_ENABLED: '0', GOWORK: 'off' },
      };
      await mkdir(join(folder, 'installed'));
      await runTool(go, ['mod', 'init', 'image'], options);
      await runTool(go, ['get', target], options);
      await runTool(go, ['build', '-o', 'installed', target.replace(/@.*/, '')], options);
    },
  };
}

async function runTool({ command, remedy }: Tool, args: readonly string[], options: ExecFileOptions = {}) {
  try {
    await promisify(execFile)(command, args, { ...options, maxBuffer: 2 ** 26 });
  } catch (cause) {
    const { code, stderr = '', stdout = '' } = cause as { code?: unknown; stderr?: string; stdout?: string };
    if (code === 'ENOENT') {
      throw new ChaosError('no-installer', `the image needs ${command}, which is not installed`, {
        remedy: `Install it (${hostPrograms[command].url}), or use an image that contains the program.`,
        cause,
      });
    }
    const outputTail = `${stdout}${stderr}`.trim().split(/\s*\n/).slice(-8).join('; ');
    throw new ChaosError('image-build-failed', `${command} ${args.join(' ')}: ${outputTail}`, { remedy, cause });
  }
}
