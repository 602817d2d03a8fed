import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Copies programs/ids.mjs into a small package that has the library, and returns its new path. */
export async function writeLibraryProgram(folder: string): Promise<string> {
  const { plant } = await import(join(import.meta.dirname, '../../../scripts/mutants/subjects/library-app.mjs'));
  await plant(folder);
  const program = join(folder, 'ids.mjs');
  await copyFile(join(import.meta.dirname, 'programs/ids.mjs'), program);
  return program;
}
