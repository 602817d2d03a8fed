import { inTurn, onlyHardCases } from './in-turn.ts';
import { overlap } from './overlap.ts';
import { randomEpisodes } from './random.ts';
import type { Source, SourceName } from './source.ts';
import { sweep } from './sweep.ts';
import { timed } from './timed.ts';

export const sources: Readonly<Record<SourceName, Source>> = {
  'in-turn': inTurn,
  'hard-cases': onlyHardCases,
  random: randomEpisodes,
  overlap,
  timed,
  sweep,
};
