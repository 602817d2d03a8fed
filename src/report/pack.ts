import { gzipSync } from 'node:zlib';

/** Encodes data as gzipped JSON in base64, which `unpack` in the page's script decodes. */
export function pack<Data>(data: Data): string {
  // Higher levels take several times as long on columns of numbers, and save little.
  return gzipSync(JSON.stringify(data), { level: 4 }).toString('base64');
}
