// The programs that the building of an image may need on this machine.

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The programs, by their commands. */
export const hostPrograms = {
  go: { name: 'Go', url: 'https://go.dev/dl' },
  micromamba: { name: 'micromamba', url: 'https://mamba.readthedocs.io' },
  mvn: { name: 'Maven', url: 'https://maven.apache.org/install.html' },
} as const;

export type HostProgram = keyof typeof hostPrograms;

export function isOnPath(program: HostProgram): boolean {
  const file = process.platform === 'win32' ? `${program}.exe` : program;
  return (process.env['PATH'] ?? '').split(delimiter).some((folder) => existsSync(join(folder, file)));
}
