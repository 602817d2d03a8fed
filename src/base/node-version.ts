/** The oldest supported major version of Node.js, as in `engines` of package.json. */
export const minNodeVersion = 26;

/** `version` has the format of `process.version`, such as `v26.1.0`. */
export function isSupportedNode(version: string): boolean {
  return Number.parseInt(version.slice(1), 10) >= minNodeVersion;
}
