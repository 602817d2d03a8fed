// The one rule for shortening the text of an error. Its explanation is at the start, as in
// `invalid input: <data>`, or at the end, as in `<query> - duplicate key`, so the middle goes.

import { redact, redactData } from './secrets/secrets.ts';

const maxErrorLength = 240;

const ellipsis = ' … ';

/**
 * Shortens an error, or a text that quotes one, to `maxLength` characters. It is redacted first,
 * because a secret that is cut in half is no longer recognized.
 */
export function shortenError(unredacted: string, maxLength = maxErrorLength): string {
  const text = redact(unredacted);
  if (text.length <= maxLength) {
    return text;
  }
  // Both parts are cut at a space, if one is near.
  const half = Math.max(0, Math.floor((maxLength - ellipsis.length) / 2));
  const start = text.slice(0, half + 1).replace(/\s+\S{0,20}$|.$/, '');
  const end = text.slice(-half - 1).replace(/^\S{0,20}\s+|^./, '');
  return start + ellipsis + end;
}

/** The most characters of one text that a run stores, apart from clients' keys and values. */
const maxStoredTextLength = 10_000;

/** Shortens every text in JSON-like data that is too long to store. Other parts are shared. */
export function limitTexts<Data>(data: Data): Data {
  return redactData(data, (text) =>
    text.length > maxStoredTextLength ? shortenError(text, maxStoredTextLength) : text,
  );
}
