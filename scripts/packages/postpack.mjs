// npm runs this after `npm pack`. The docs link to sources and pictures that the package omits, and
// npm packs files as they are. So this rewrites those links in the tarball that npm has written.
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gunzipSync, gzipSync } from 'node:zlib';
import tar from 'tar-stream';
import { withPackageLinks } from './links.mjs';

const root = join(import.meta.dirname, '../..');
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const { INIT_CWD = '', npm_config_pack_destination = '', npm_package_integrity } = process.env;
const tarball = resolve(INIT_CWD, npm_config_pack_destination, `${manifest.name}-${manifest.version}.tgz`);

// A dry run writes no tarball, and must not change an earlier one.
const bytes = existsSync(tarball) ? readFileSync(tarball) : null;
if (bytes !== null && npm_package_integrity === `sha512-${createHash('sha512').update(bytes).digest('base64')}`) {
  const files = await unpack(bytes);
  const packed = new Map(files.map(({ name }) => [join(root, name), name]));
  const archive = tar.pack();
  for (const { name, header, content } of files) {
    archive.entry(header, name.endsWith('.md') ? withPackageLinks(join(root, name), packed, manifest) : content);
  }
  archive.finalize();
  writeFileSync(tarball, gzipSync(await buffer(archive)));
}

async function unpack(compressed) {
  const entries = tar.extract();
  entries.end(gunzipSync(compressed));
  const files = [];
  for await (const entry of entries) {
    const { header } = entry;
    files.push({ name: header.name.replace(/^package\//, ''), header, content: await buffer(entry) });
  }
  return files;
}
