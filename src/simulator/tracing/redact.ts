// Removes credentials from traced HTTP messages. These messages have named fields, so more names
// are treated as secret than in free text, for example `session` and `token`.

import { isSecret, isSecretSetting } from '../../base/secrets/names.ts';
import { isDeclaredSecret, redact } from '../../base/secrets/secrets.ts';
import { redacted } from '../../base/secrets/shapes.ts';

export function redactHeader(name: string, value: string): string {
  return isDeclaredSecret(name) || isSecret(name, value) ? redacted : redactMessage(value);
}

const urlUser = /(?<=:\/\/)[^\s/"]+@/g;
/** `name=value` in a query string, a form or a cookie. */
const parameter = /(?<=^|[?&;#\s])(([\w.%[\]-]{1,64})=)([^&?\s"]+)/g;
/** `"name":` in JSON. Its quotation marks may be escaped. */
const jsonFieldStart = /(\\*")([^"\\]{1,64})\1\s*:\s*/g;

/** Removes the credentials from URLs, forms and JSON in a text, which may be cut off. */
export function redactMessage(text: string): string {
  const redactValue = (match: string, prefix: string, name: string, value: string): string =>
    isSecret(name, value) ? `${prefix}${redacted}` : match;
  return redact(redactJson(text)).replaceAll(urlUser, `${redacted}@`).replaceAll(parameter, redactValue);
}

/**
 * Replaces the whole value of each secret field, also in JSON that is itself quoted in a string.
 */
function redactJson(text: string): string {
  let result = '';
  let copiedUpTo = 0;
  for (const match of text.matchAll(jsonFieldStart)) {
    const [field, quote = '', name = ''] = match;
    const start = match.index + field.length;
    const value = leadingJsonValue(text.slice(start), quote);
    const isInRedactedValue = match.index < copiedUpTo;
    // A JSON field named `key` is kept, because it usually identifies a record.
    if (isInRedactedValue || name === 'key' || !isSecretSetting(name, value.trim())) {
      continue;
    }
    result += `${text.slice(copiedUpTo, start)}${quote}${redacted}${quote}`;
    copiedUpTo = start + value.length;
  }
  return result + text.slice(copiedUpTo);
}

/**
 * Returns the JSON value with which `text` begins. `quote` delimits its strings: `"` in plain JSON,
 * `\"` in JSON that is quoted once, and so on.
 */
function leadingJsonValue(text: string, quote: string): string {
  let depth = 0;
  let isInString = false;
  for (const { 0: token, index } of text.matchAll(/\\*"|[[\]{},]/g)) {
    // Decide whether this quotation mark begins or ends a string, or is escaped. In plain JSON, `"`
    // and `\\"` end a string, but `\"` is part of it. In general, a delimiter is `quote` after any
    // number of escaped backslashes, and an escaped backslash is twice as long as `quote`.
    const isDelimiter = token.endsWith('"') && token.length % (2 * quote.length) === quote.length;
    if (isDelimiter) {
      isInString = !isInString;
    }
    if (isInString || token.endsWith('"')) {
      continue;
    }
    if ('[{'.includes(token)) {
      depth++;
    } else if (depth === 0) {
      return text.slice(0, index);
    } else if (token !== ',') {
      depth--;
    }
  }
  return text;
}
