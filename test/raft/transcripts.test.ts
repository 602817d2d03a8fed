import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { play } from './transcripts/transcript.ts';

const folder = join(import.meta.dirname, 'transcripts');

// A transcript is its own snapshot. After `vitest -u`, read the difference before you keep it.
it.each(readdirSync(folder).filter((name) => name.endsWith('.txt')))('%s', async (name) => {
  const file = join(folder, name);
  await expect(play(readFileSync(file, 'utf8'))).toMatchFileSnapshot(file);
});
