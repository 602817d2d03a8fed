import { readFileSync } from 'node:fs';
import { unzipSync } from 'fflate';

/** The newest Java that Debian's packages have for the default base image. */
export const debianJava = 17;

/** A class file's major version, in bytes 6 and 7, is its Java release plus this. */
const versionOffset = 44;

/** The oldest release of Java that can load all classes of a jar. Throws if it is no ZIP file. */
export function javaReleaseOf(jar: string): number {
  // Java ignores the classes in META-INF/versions that are too new for it.
  const isClass = ({ name }: { readonly name: string }) => name.endsWith('.class') && !name.startsWith('META-INF/');
  // A jar that runs by itself begins with a shell script.
  const file = readFileSync(jar);
  const archive = file.subarray(Math.max(0, file.indexOf('PK\x03\x04')));
  const classes = Object.values(unzipSync(archive, { filter: isClass }));
  return classes.reduce((newest, bytes) => Math.max(newest, (bytes[7] ?? 0) - versionOffset), 0);
}
