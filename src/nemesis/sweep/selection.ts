// A *selection* limits a sweep to some causes and strikes, or to one point. `--sweep` gives it as
// text, such as `cause=lag/600:strike=kill:before=rename /data/db`.

import * as v from 'valibot';
import { UsageError, unknownNameError } from '../../base/errors.ts';
import { formatPairs, type OptionType, parsePairs } from '../../base/options.ts';
import { pointSchema } from '../../history/episode.ts';
import type { ValueOf } from '../../history/event-values.ts';
import { familyOf } from './causes.ts';
import { strikeNames } from './strikes.ts';

const selectionSchema = v.object({
  /** The names of causes, or of their families, such as `lag`. */
  causes: v.exactOptional(v.array(v.string())),
  strikes: v.exactOptional(v.array(v.picklist(strikeNames))),
  /** With `each`, the first episode strikes at the first occurrence, the second at the second. */
  point: v.exactOptional(
    v.object({
      ...pointSchema.entries,
      nth: v.union([v.pipe(v.number(), v.safeInteger(), v.minValue(1)), v.literal('each')]),
    }),
  ),
});
export type Selection = ValueOf<typeof selectionSchema>;

const example = 'cause=action/defragment:strike=kill:before=rename */db';

export const selectionType: OptionType<string, Selection> = {
  placeholder: 'selection',
  expected: `a selection such as "${example}"`,
  input: v.string(),
  value: selectionSchema,
  parse: parseSelection,
  format: ({ causes, strikes, point }) =>
    formatPairs({
      cause: causes?.join('+'),
      strike: strikes?.join('+'),
      on: point?.on === 'others' ? point.on : undefined,
      nth: point?.nth === 1 ? undefined : point?.nth,
      ...(point && { [point.when]: point.event }),
    }).join(':'),
};

/** The pattern comes last, because it may have colons. */
function parseSelection(text: string, flag: string): Selection {
  const refuse = (problem: string) =>
    new UsageError('bad-option', `${flag} ${text}: ${problem}`, { remedy: `Write it like "${example}".` });
  const [, head = '', when, event] = /^(.*?)(?:(?:^|:)(before|after)=(.*))?$/s.exec(text) ?? [];
  const { cause, strike, on, nth, ...others } = parsePairs(
    flag,
    head === '' && event !== undefined ? [] : head.split(':'),
  );
  for (const name of Object.keys(others)) {
    throw unknownNameError('bad-option', `${flag} option`, name, ['cause', 'strike', 'on', 'nth', 'before', 'after']);
  }
  const strikes = strike?.split('+').map((name) => {
    const known = strikeNames.find((each) => each === name);
    if (known === undefined) {
      throw unknownNameError('bad-option', `${flag} strike`, name, strikeNames);
    }
    return known;
  });
  const causes = cause?.split('+');
  const selection = { ...(causes && { causes }), ...(strikes && { strikes }) };
  if (event === undefined) {
    if ((on ?? nth) !== undefined) {
      throw refuse('on= and nth= need before= or after=');
    }
    return selection;
  }

  if (causes?.length !== 1 || strikes?.length !== 1) {
    throw refuse(`${when}= needs one cause= and one strike=`);
  }
  if (!/^(\*$|(create|write|sync|truncate|rename|remove|log|send) .)/.test(event)) {
    throw refuse('the event is not create, write, sync, truncate, rename, remove, log or send, followed by a pattern');
  }
  if (/:(nth=(\d+|each)|on=(focus|others))$/.test(event)) {
    throw refuse(`${when}= must come last`);
  }
  const point = { on: on ?? 'focus', when, event, nth: nth === 'each' ? nth : Number(nth ?? 1) };
  const result = v.safeParse(selectionSchema, { ...selection, point });
  if (!result.success) {
    throw refuse('on= must be focus or others, and nth= a number from 1 on, or each');
  }
  return result.output;
}

export function selectsCause({ causes }: Selection, cause: string): boolean {
  return causes === undefined || causes.includes(cause) || causes.includes(familyOf(cause));
}
