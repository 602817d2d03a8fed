import { readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';

const root = join(import.meta.dirname, '../..');

/**
 * Returns the document at `path` with its links rewritten for a package. `packed` maps absolute
 * paths to their names in the package. A link to any other file leads to the manifest's version in
 * its repository on GitHub. Without a repository, the link becomes plain text, and a picture is
 * removed.
 */
export function withPackageLinks(path, packed, { repository, version }) {
  const from = dirname(packed.get(path));
  const address = repository?.url.replace(/^git\+/, '').replace(/\.git$/, '');
  return readFileSync(path, 'utf8').replaceAll(
    /```.*?```|`[^`]+`|(!?)\[([^\]]*)\]\(([^)#:\s]+)(#[^)]*)?\)/gs,
    (found, picture, label, link, anchor = '') => {
      if (link === undefined) {
        return found; // code
      }
      const linked = resolve(dirname(path), link);
      if (packed.has(linked)) {
        return `${picture}[${label}](${relative(from, packed.get(linked))}${anchor})`;
      }
      if (address === undefined) {
        return picture === '' ? label : '';
      }
      const view = picture === '' ? 'blob' : 'raw';
      return `${picture}[${label}](${address}/${view}/v${version}/${relative(root, linked)}${anchor})`;
    },
  );
}
