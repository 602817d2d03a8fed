export const redacted = '[redacted]';

/** Matches the names of headers, parameters and fields that hold credentials. */
const secretName =
  /auth(?!ors?\b|ority)|cookie|token|secret|passw|pass[-_]?(phrase|code)|pwd|credential|signature|session|jwt|[cx]srf|hmac|(api|access|private|subscription|app|admin|master|client|license|functions)[-_]?key|(^|[-_.])(sig|pass|pw|sid)$/i;

/**
 * Matches names that look like those of credentials, but whose values are often the clue to a bug.
 */
const harmlessName = /idempoten|fenc|(timeout|ttl)([-_]?m?s)?$/i;

/** `key` usually names a record, but some APIs take their credential in it. Those are long. */
const minApiKeyChars = 24;

function isSecret(name: string, value: string): boolean {
  if (harmlessName.test(name)) {
    return false;
  }
  const words = name.replaceAll(/(?<=[a-z])(?=Pass$)/g, '-');
  return secretName.test(words) || (/(^|[-_])key$/i.test(name) && value.length >= minApiKeyChars);
}

/**
 * Like `isSecret`, but lets switches and small counts through, such as `auth=off` and `"tokens":3`.
 */
function isSecretSetting(name: string, value: string): boolean {
  const isCount = /^\d{1,4}$/.test(value) && !/pass|pw|secret/i.test(name);
  return !isCount && !/^(true|false|null|on|off|none|)$/.test(value) && isSecret(name, value);
}

export function redactOption(name: string, value: string): string {
  return isSecretSetting(name, value) || redact(value) !== value ? redacted : value;
}

export function redactHeader(name: string, value: string): string {
  return isSecret(name, value) ? redacted : redact(value);
}

/**
 * Removes the credentials from URLs, forms and JSON in a text, which may be cut off. Traces and
 * reports are passed around, so they must have none.
 */
export function redact(text: string): string {
  const redactValue = (match: string, prefix: string, name: string, value: string): string =>
    isSecret(name, value) ? `${prefix}${redacted}` : match;
  // A URL's password may contain `/` and `@`, but `http://host:80/@ann` has none.
  return redactJson(text)
    .replaceAll(/(?<=:\/\/)([^\s/:"[]*:(?!(?<=https?:\/\/[^\s/]*)\d+[/?])[^\s"]*|[^\s/"]+)@/g, `${redacted}@`)
    .replaceAll(/(?<=^|[?&;#\s])(([\w.%[\]-]{1,64})=)([^&?\s"]+)/g, redactValue)
    .replaceAll(/\b(Bearer|Basic) [\w.~+/=-]{8,}/g, `$1 ${redacted}`)
    .replaceAll(/\beyJ[\w-]{8,}\.[\w.-]*|\b([sr]k_(live|test)_|gh[opsu]_|xox[abp]-)[\w-]{8,}/g, redacted);
}

/**
 * Replaces the whole value of each secret field, also in JSON that is itself quoted in a string.
 */
function redactJson(text: string): string {
  let result = '';
  let end = 0;
  for (const { 0: field, 1: quote = '', 2: name = '', index } of text.matchAll(/(\\*")([^"\\]{1,64})\1\s*:\s*/g)) {
    const start = index + field.length;
    const value = leadingJsonValue(text.slice(start), quote);
    if (index < end || name === 'key' || !isSecretSetting(name, value.trim())) {
      continue;
    }
    result += `${text.slice(end, start)}${quote}${redacted}${quote}`;
    end = start + value.length;
  }
  return result + text.slice(end);
}

/**
 * `quote` delimits strings: a quotation mark, after the backslashes that escape it at this level of
 * quoting.
 */
function leadingJsonValue(text: string, quote: string): string {
  let depth = 0;
  let isInString = false;
  for (const { 0: token, index } of text.matchAll(/\\*"|[[\]{},]/g)) {
    if (token.endsWith('"') && token.length % (2 * quote.length) === quote.length) {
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
