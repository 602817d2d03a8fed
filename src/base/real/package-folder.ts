import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The root folder of this package. The relative path is the same from `src` and from `dist`. */
export const packageFolder = fileURLToPath(new URL('../../../', import.meta.url));

/** The build output folder. Parts of it are copied into containers. */
export const builtFolder = join(packageFolder, 'dist');
