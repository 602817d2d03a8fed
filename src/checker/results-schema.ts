// The stored form of the types in `verdict.ts`, which documents the fields.

import * as v from 'valibot';
import type { EntriesOf } from '../base/stored-format.ts';
import type { ErrorGroup } from './verdict.ts';

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const errorGroupSchema = v.object({
  message: v.string(),
  example: v.optional(v.string()),
  status: v.optional(count),
  source: v.optional(v.string()),
  count,
  afterFinalRestart: v.optional(count),
  unexplained: v.optional(count),
} satisfies EntriesOf<ErrorGroup>);
