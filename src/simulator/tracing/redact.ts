// Removes credentials from what goes into traces and reports, which people pass around. They are
// recognized by the name of their field, or by a well-known shape, so an unusual one may be missed.

export const redacted = '[redacted]';

/** Matches the names of headers, parameters and fields that hold credentials. */
const secretName = new RegExp(
  [
    String.raw`auth(?!ors?\b|ority)|cookie|token|secret|credential|signature|session|jwt|[cx]srf|hmac`,
    'passw|pass[-_]?(phrase|code)|pwd',
    '(api|access|private|subscription|app|admin|master|client|license|functions)[-_]?key',
    // These are so short that they count only as the last word of a name.
    '(^|[-_.])(sig|pass|pw|sid)$',
  ].join('|'),
  'i',
);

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
  // `dbPass` becomes `db-Pass`, which tells it from `bypass`.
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

const httpPort = String.raw`(?<=https?://[^\s/]*)\d+[/?]`;
const userAndPassword = String.raw`[^\s/:"[]*:(?!${httpPort})[^\s"]*`;
const userOnly = String.raw`[^\s/"]+`;

/**
 * The user and password in a URL. They may contain `/` and `@`, but `http://host:80/@ann` has none.
 */
const urlCredentials = new RegExp(`(?<=://)(${userAndPassword}|${userOnly})@`, 'g');
/** `name=value` in a query string, a form or a cookie. */
const parameter = /(?<=^|[?&;#\s])(([\w.%[\]-]{1,64})=)([^&?\s"]+)/g;
const authorization = /\b(Bearer|Basic) [\w.~+/=-]{8,}/g;
/** A JSON Web Token, or a key for Stripe, GitHub or Slack. */
const wellKnownToken = /\beyJ[\w-]{8,}\.[\w.-]*|\b([sr]k_(live|test)_|gh[opsu]_|xox[abp]-)[\w-]{8,}/g;
/** `"name":` in JSON. Its quotation marks may be escaped. */
const jsonFieldStart = /(\\*")([^"\\]{1,64})\1\s*:\s*/g;

/** Removes the credentials from URLs, forms and JSON in a text, which may be cut off. */
export function redact(text: string): string {
  const redactValue = (match: string, prefix: string, name: string, value: string): string =>
    isSecret(name, value) ? `${prefix}${redacted}` : match;
  return redactJson(text)
    .replaceAll(urlCredentials, `${redacted}@`)
    .replaceAll(parameter, redactValue)
    .replaceAll(authorization, `$1 ${redacted}`)
    .replaceAll(wellKnownToken, redacted);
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
    // A delimiter is `quote` after any number of escaped backslashes, each of which is twice as
    // long as `quote`. In plain JSON, `"` and `\\"` end a string, but `\"` is part of it.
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
