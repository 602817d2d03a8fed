import type fs from 'node:fs';
import { extname } from 'node:path';
import { isRecord } from '../../../base/value-checks.ts';
import { throwNotSimulated } from '../not-simulated.ts';
import type { ModuleExports } from '../override-module.ts';
import type { NodeCallback } from '../sim-process.ts';
import type { NativeFunction } from './types.ts';

/** The file extensions from which sharp infers each output format. */
const extensions = {
  jpeg: /^\.jpe?g$/i,
  png: /^\.png$/i,
  webp: /^\.webp$/i,
  gif: /^\.gif$/i,
  tiff: /^\.tiff?$/i,
  heif: /^\.(avif|hei[cf])$/i,
  jp2: /^\.(jp[2x]|j2[kc])$/i,
  jxl: /^\.jxl$/i,
  dz: /^\.(dzi|zip|szi)$/i,
  v: /^\.(v|vips)$/i,
};

/**
 * Redirects the file I/O of the image library sharp to the simulated disk, `files`. Input files are
 * read into buffers, the native add-on works only on buffers, and the result is written back as a
 * file.
 */
export function redirectSharpFiles(addOn: ModuleExports, files: typeof fs): ModuleExports {
  for (const name of ['metadata', 'stats', 'pipeline']) {
    const real = addOn[name] as NativeFunction;
    addOn[name] = (options: ModuleExports, done: NodeCallback): void => {
      // As in sharp's `fileOut`, an empty path means that no file is written.
      const outputPath = name === 'pipeline' ? String(options['fileOut']) : '';
      const inputs: ModuleExports[] = [];
      const copy = {
        ...(copyOptions(options, inputs) as object),
        fileOut: '',
        formatOut: outputFormat(options, outputPath),
      };
      const isFromFile = isRecord(options['input']) && 'file' in options['input'];

      const onResult: NodeCallback = (error, ...results) => {
        // sharp reports a `size` only for buffers, so remove it if the program passed a file.
        if (!error && name === 'metadata' && isFromFile) {
          delete (results[0] as ModuleExports)['size'];
        }
        if (error || outputPath === '') {
          return done(error, ...results);
        }
        const [image, info] = results;
        files.writeFile(outputPath, image as Buffer, (failure) => (failure ? done(failure) : done(null, info)));
      };

      Promise.all(inputs.map((input) => readInput(input, files)))
        .then(() => real(copy, onResult))
        .catch(done);
    };
  }
  return addOn;
}

/**
 * Deep-copies sharp's options. Each copied object that names an input file, such as `{ file:
 * 'a.png' }`, is also added to `inputs`, so that the caller can replace the path by data.
 */
function copyOptions(value: unknown, inputs: ModuleExports[]): unknown {
  if (Array.isArray(value)) {
    return value.map((item) => copyOptions(item, inputs));
  }
  if (!isRecord(value) || Object.getPrototypeOf(value) !== Object.prototype) {
    return value;
  }
  const copy = Object.fromEntries(Object.entries(value).map(([name, item]) => [name, copyOptions(item, inputs)]));
  // Any ICC color profile other than the built-in ones is a file, which the add-on would read
  // itself.
  const profile = copy['withIccProfile'] ?? copy['withMetadataIcc'] ?? '';
  if (copy['textFontfile'] || !/^(srgb|p3|cmyk|)$/i.test(String(profile))) {
    throwNotSimulated("sharp's reading of a font or an ICC profile");
  }
  if (typeof copy['file'] === 'string') {
    inputs.push(copy);
  }
  return copy;
}

/** Replaces the `file` of an input by a `buffer`. The errors have sharp's wording. */
async function readInput(input: ModuleExports, files: typeof fs): Promise<void> {
  const path = String(input['file']);
  delete input['file'];
  const buffer = await files.promises.readFile(path).catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'ENOENT' ? new Error(`Input file is missing: ${path}`) : error;
  });
  if (buffer.length === 0) {
    throw new Error('Input file contains unsupported image format');
  }
  input['buffer'] = buffer;
}

function outputFormat({ formatOut }: ModuleExports, outputPath: string): unknown {
  // `formatOut` is the string 'input' if the program chose no format. The output's extension then
  // decides, if known.
  const extension = extname(outputPath);
  const inferred = Object.entries(extensions).find(([, pattern]) => pattern.test(extension))?.[0];
  const format = formatOut === 'input' && inferred !== undefined ? inferred : formatOut;
  if (outputPath !== '' && (format === 'dz' || format === 'v')) {
    throwNotSimulated("sharp's output of tiles or VIPS files");
  }
  return format;
}
